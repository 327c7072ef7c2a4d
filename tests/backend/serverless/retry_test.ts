/** A request is applied once, although the retry table evicts it. */
import { assertEquals } from "@std/assert";
import { toBytes } from "../../../src/client/data.ts";
import { putRequest } from "../../../src/client/kv/operation.ts";
import { encodeToBytes } from "../../../src/proto/codec.ts";
import { CommandKind, type RequestAttempt } from "../../../src/proto/command.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import { Deployment, type Instance, NEAR } from "./deployment.ts";

const REQUEST = { client: 7n, sequence: 1 };
const BODY = encodeToBytes(PutRequest, putRequest(toBytes("k"), "v", {}));
const VISITORS = 4_200;
let lastClient = 100n;

function put({ log }: Instance, identity: RequestAttempt) {
  return log.propose(CommandKind.Put, BODY, { identity });
}

function visit(instance: Instance, count = VISITORS) {
  const visitor = () => put(instance, { client: ++lastClient, sequence: 1 });
  return Promise.all(Array.from({ length: count }, visitor));
}

async function revisionOf({ log }: Instance) {
  await log.linearize();
  return log.machine.store.revision;
}

Deno.test("SharedLog returns the result of an evicted request through any instance", () =>
  new Deployment().run(async (deployment) => {
    const [first, second] = [await deployment.start(), await deployment.start()];
    const original = await put(first, REQUEST);
    await visit(first);
    // The second instance makes its batch before it has read the original.
    assertEquals(await put(second, REQUEST), original);
    await visit(first);
    assertEquals(await put(first, REQUEST), original);
    assertEquals(await revisionOf(first), 2 + 2 * VISITORS);
  }));

Deno.test("SharedLog applies a request once if the database delays its first attempt", () =>
  new Deployment().run(async (deployment) => {
    const near = await deployment.start();
    const fate = (method: string) => method === "append" ? { ...NEAR, requestMs: 1_000 } : NEAR;
    const far = await deployment.start({ fate });
    const first = put(far, REQUEST);
    await deployment.sleep(50);
    const retry = await put(near, { ...REQUEST, ageMs: 50 });
    await visit(near);
    assertEquals(await first, retry);
    assertEquals(await revisionOf(near), 2 + VISITORS);
  }));

Deno.test("SharedLog knows from a snapshot which retries it cannot tell from new writes", () =>
  new Deployment().run(async (deployment) => {
    const old = await deployment.start({ snapshotBytes: 1 });
    const startMs = deployment.clock.nowMs();
    await put(old, REQUEST);
    await visit(old, 100);
    await deployment.sleep(5_000);
    const kept = { client: 8n, sequence: 1 };
    const original = await put(old, kept);
    await visit(old, 4_090);
    await deployment.sleep(500);
    old.kill();

    const fresh = await deployment.start();
    const ageMs = deployment.clock.nowMs() - startMs;
    assertEquals((await put(fresh, { ...REQUEST, ageMs })).reason, "identity expired");
    assertEquals(await put(fresh, { ...kept, ageMs }), original);
    // This write was lost before the snapshot, but after the last write that was evicted.
    assertEquals((await put(fresh, { client: 9n, sequence: 1, ageMs: 2_000 })).reason, null);
    assertEquals(await revisionOf(fresh), 4_194);
  }));
