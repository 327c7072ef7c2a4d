import { assertEquals } from "@std/assert";
import { SERVER_CLOCK } from "../../../src/server/serve/server_clock.ts";

Deno.test("SERVER_CLOCK.afterOthers() runs after pending timers and socket reads", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const [near, far] = await Promise.all([
    Deno.connect({ hostname: "127.0.0.1", port: listener.addr.port }),
    listener.accept(),
  ]);
  using _near = near;
  using _far = far;
  const log: string[] = [];
  const reading = far.read(new Uint8Array(1)).then(() => log.push("socket"));
  await near.write(new Uint8Array(1));
  SERVER_CLOCK.after(0, () => log.push("timer"));
  const endMs = SERVER_CLOCK.nowMs() + 3;
  while (SERVER_CLOCK.nowMs() < endMs);
  await new Promise<void>((resolve) => SERVER_CLOCK.afterOthers?.(resolve));
  assertEquals(log.sort(), ["socket", "timer"]);
  await reading;
});

Deno.test("SERVER_CLOCK.afterOthers() can be stopped", async () => {
  let called = false;
  SERVER_CLOCK.afterOthers?.(() => called = true).stop();
  await new Promise<void>((resolve) => SERVER_CLOCK.afterOthers?.(resolve));
  assertEquals(called, false);
});
