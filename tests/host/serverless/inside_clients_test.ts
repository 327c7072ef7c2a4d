import { assertEquals, assertRejects, assertStrictEquals } from "@std/assert";
import {
  DatabaseRejectedError,
  DatabaseUnavailableError,
  RequestRejectedError,
} from "../../../src/backend/serverless/errors.ts";
import { KvorumError } from "../../../src/client/errors.ts";
import { ConnectionStatus } from "../../../src/client/transport/connection_status.ts";
import { forCaller } from "../../../src/host/serverless/caller_error.ts";
import { InsideClients } from "../../../src/host/serverless/inside_clients.ts";
import { scopedTransport } from "../../../src/host/serverless/request_scope.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";

Deno.test("InsideClients fails open and later clients, and forgets those that have closed", () => {
  const clients = new InsideClients();
  const add = () => {
    const status = new ConnectionStatus(PLATFORM_CLOCK);
    const transport = { status, close: () => status.closed() };
    clients.add(transport as never);
    return transport;
  };
  const [closed, open] = [add(), add()];
  closed.close();
  clients.fail(new Error("corrupt"));
  assertEquals(closed.status.failure, null);
  for (const { status } of [open, add()]) {
    assertEquals(
      [status.ended.aborted, status.failure?.message],
      [true, "the store has stopped: corrupt"],
    );
  }
});

Deno.test("outside its request, a store fails calls and streams without starting them", async () => {
  const started: string[] = [];
  const inner = {
    call: () => started.push("call"),
    open: () => started.push("open"),
    close: () => started.push("close"),
  };
  let error: KvorumError | null = null;
  const { call, open, close } = scopedTransport(inner as never, () => error);
  call();
  open();
  error = new KvorumError("FAILED_PRECONDITION", "another request");
  assertStrictEquals(await assertRejects(() => call()), error);
  assertStrictEquals(await assertRejects(() => open().next()), error);
  close();
  assertEquals(started, ["call", "open", "close"]);
});

Deno.test("forCaller() adds the driver's message, and marks only an outage as retryable", () => {
  const cause = new Error("driver");
  const errors = [
    new DatabaseUnavailableError("Test", cause),
    new RequestRejectedError(new DatabaseRejectedError("read-only", { cause })),
  ].map((error) => forCaller("open", error) as KvorumError);
  assertEquals(errors.map(({ code, retryable, message }) => [code, retryable, message]), [
    ["UNAVAILABLE", true, "Cannot open: the Test database is unavailable: driver"],
    ["FAILED_PRECONDITION", false, "Cannot open: read-only: driver"],
  ]);
  assertStrictEquals(forCaller("open", cause), cause);
});
