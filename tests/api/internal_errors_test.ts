import { assertEquals, assertRejects } from "@std/assert";
import { toRpcError } from "../../src/api/errors.ts";
import { dataRoutes } from "../../src/api/http_protocols.ts";
import { createServices } from "../../src/api/services/services.ts";
import { ServingStack } from "../../src/api/serving_stack.ts";
import { connect } from "../../src/client/mod.ts";
import { LEASE } from "../../src/proto/lease.ts";
import { MAINTENANCE } from "../../src/proto/maintenance.ts";
import { WATCH } from "../../src/proto/watch.ts";
import { LocalMember } from "../support/local_member.ts";

const BUG = new TypeError("a bug");

/** A stack whose streams all fail after their first response. */
function failing() {
  const errors: unknown[] = [];
  const onInternalError = (error: Error) => errors.push(error.cause);
  const services = createServices(new LocalMember(), { onInternalError });
  let calls = 0;
  const served = services.served.map((one) => {
    if (one.rpc === MAINTENANCE.Snapshot) {
      const serve = async function* () {
        yield { remainingBytes: 1, blob: new Uint8Array(1), version: "" };
        throw BUG;
      };
      return { ...one, serve };
    }
    if (one.rpc === LEASE.LeaseKeepAlive) {
      const serve = () => ++calls % 2 ? Promise.resolve({ id: 1n, ttl: 1 }) : Promise.reject(BUG);
      return { ...one, serve };
    }
    if (one.rpc !== WATCH.Watch) return one;
    const serve = (context: never) => {
      const call = services.watch.watch(context);
      setTimeout(() => call.end(toRpcError(BUG)), 5);
      return call;
    };
    return { ...one, serve };
  }) as typeof services.served;
  return { errors, stack: new ServingStack({ ...services, served }, [dataRoutes]) };
}

Deno.test("ServingStack reports an internal error in the middle of every kind of HTTP stream", async () => {
  const requests: [string, RequestInit][] = [
    ["maintenance/snapshot", { method: "POST", body: "{}" }],
    ["lease/keepalive", { method: "POST", body: '{"ID":1}{"ID":1}' }],
    ["watch", { method: "POST", body: '{"create_request":{"key":"YQ=="}}' }],
    ["watch?key=a", { headers: { accept: "text/event-stream" } }],
  ];
  for (const [path, init] of requests) {
    const { errors, stack } = failing();
    const response = await stack.fetch(new Request(`http://replica/v3/${path}`, init));
    const text = await response.text();
    assertEquals(
      [path, response.status, errors, text.includes("a bug")],
      [path, 200, [BUG], false],
    );
  }
});

Deno.test("ServingStack reports an internal error in the middle of a stream over a channel", async () => {
  const { errors, stack } = failing();
  await using client = connect(() => stack.sockets.connect());
  const stream = client.transport.open(MAINTENANCE.Snapshot, {});
  await stream.next();
  await assertRejects(() => stream.next(), Error, "internal error");
  assertEquals(errors, [BUG]);
  stack.close();
});
