import { assertThrows } from "@std/assert";
import { CommandError } from "../../../src/base/command_error.ts";
import { parseServeOptions } from "../../../src/server/flags/serve_flags.ts";
import { checkRestoredMembers } from "../../../src/server/serve/recovery.ts";

const parse = (...args: string[]) =>
  parseServeOptions(["--name=a", "--initial-advertise-peer-urls=http://a:1", ...args], () => {});

Deno.test("checkRestoredMembers() rejects flags that describe a larger cluster", async () => {
  const alone = await parse();
  const listed = await parse("--initial-cluster=a=http://a:1,b=http://b:1");
  const discovered = await parse("--discovery-token=t", "--discovery-endpoints=http://d:1");
  const [ofOne, ofTwo] = [alone, listed].map(({ initialMembers }) => ({ initialMembers }));
  assertThrows(
    () => checkRestoredMembers(listed, ofOne),
    CommandError,
    "--initial-cluster lists 2",
  );
  assertThrows(() => checkRestoredMembers(discovered, ofOne), CommandError, "--discovery-token");
  checkRestoredMembers(alone, ofOne);
  for (const options of [alone, listed, discovered]) checkRestoredMembers(options, ofTwo);
});
