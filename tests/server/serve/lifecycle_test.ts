import { assertEquals } from "@std/assert";
import { openWhenReady, untilShutdown } from "../../../src/server/serve/lifecycle.ts";
import { settle, track } from "../../support/virtual_time.ts";

Deno.test("the client ports open only after a ready backend has been prepared", async () => {
  let openCount = 0;
  const prepared = Promise.withResolvers<void>();
  const open = (isReady) =>
    track(
      openWhenReady(
        { open: () => openCount++, watchOutsideClients() {} } as never,
        { ready: Promise.resolve(isReady), machine: { level: 2 } } as never,
        { clientPort: { listenUrls: [] } } as never,
        { log() {} },
        () => prepared.promise,
      ),
    );
  const [stopped, ready] = [open(false), open(true)];
  await settle();
  assertEquals([stopped.value, ready.state, openCount], [false, "pending", 0]);
  prepared.resolve();
  await settle();
  assertEquals([ready.value, openCount], [true, 1]);
});

Deno.test("untilShutdown() honours a signal that came during startup", async () => {
  const outcome = track(
    untilShutdown({ closed: new Promise(() => {}) }, AbortSignal.abort()),
  );
  await settle();
  assertEquals(outcome, { state: "resolved", value: undefined });
});
