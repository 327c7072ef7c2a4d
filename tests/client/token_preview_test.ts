import { assertEquals, assertRejects } from "@std/assert";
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

Deno.test("TokenSource.preview() accepts a new token of the client's user only", async () => {
  const jwtOf = (username: string, signature: string) =>
    `e30.${btoa(JSON.stringify({ username })).replaceAll("=", "")}.${signature}`;
  const tokens = [jwtOf("ann", "b"), jwtOf("bob", "c")];
  const source = TokenSource.of({ token: () => tokens.shift()! }, new VirtualTime())!;
  source.accept(jwtOf("ann", "a"), new EventTarget());
  assertEquals((await source.preview()).token, jwtOf("ann", "b"));
  await assertRejects(() => source.preview(), Error, "another user");
});
