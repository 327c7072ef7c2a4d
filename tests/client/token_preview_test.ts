import { assertEquals } from "@std/assert";
import { TokenSource } from "../../src/client/transport/token_source.ts";
import { VirtualTime } from "../support/virtual_time.ts";

Deno.test("TokenSource.next() uses a running preview if the function refuses a second call", async () => {
  const clock = new VirtualTime();
  const first = Promise.withResolvers<string>();
  let callCount = 0;
  const token = () => callCount++ === 0 ? first.promise : Promise.reject(new Error("busy"));
  const source = TokenSource.of({ token }, clock)!;
  const logins = Promise.all([
    source.preview(),
    source.next(new AbortController().signal, () => true),
  ]);
  await clock.pass(1_000);
  first.resolve("token");
  assertEquals((await logins).map((it) => it.token), ["token", "token"]);
});
