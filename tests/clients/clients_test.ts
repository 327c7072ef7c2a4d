/** The quick part of `deno task clients`: only the Python client, which builds in seconds. */
import { assert, assertEquals } from "@std/assert";
import { lacks } from "../support/programs.ts";
import { loadOneMember } from "./load_one_member.ts";
import { LoadProgram } from "./programs.ts";

/** Exceeds every flood allowance of the HTTP/2 server. */
const PUTS = 3_000;

Deno.test("gRPC's C core stays connected at full speed alongside watches", {
  ignore: lacks("python"),
}, async () => {
  await using program = await LoadProgram.build("python");
  const { puts, events, failures } = await loadOneMember(program, 0, PUTS);
  assertEquals(failures, []);
  assert(puts >= PUTS);
  assertEquals(events, puts);
});
