import { assertRejects } from "@std/assert";
import { handshake, WorkerTimeoutError } from "../../../src/host/browser/worker_handshake.ts";

const { signal } = new AbortController();

Deno.test("handshake() does not blame the script for the time that its tab was frozen", async () => {
  const response = Promise.withResolvers<void>();
  const started = handshake("/worker.js", response.promise, signal, 40);
  // The freeze outlasts the timeout, and the worker responds in the first task after the timer's.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
  setTimeout(response.resolve, 1);
  await started;

  const silent = handshake("/worker.js", new Promise(() => {}), signal, 40);
  await assertRejects(() => silent, WorkerTimeoutError, "did not respond within 0.04 s");
});
