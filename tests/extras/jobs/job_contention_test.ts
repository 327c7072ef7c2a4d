/** What competing workers cost, and in which order they start jobs. */
import { assert, assertEquals } from "@std/assert";
import { PriorityQueue, Queue, work } from "../../../src/entries/client.ts";
import { encodeToBytes } from "../../../src/proto/codec.ts";
import { countBelow, turn, until, watched, withClient } from "../../client/recipes/fixture.ts";
import { fullSizeTest, sized } from "../../support/size.ts";

const WORKER_COUNT = 50;
/** How many places early a job may start, plus the jobs that are claimed but not yet started. */
const EARLY_MAX = 128 + WORKER_COUNT;
/** Each worker may start a job that it has claimed, and one that it chose before its next read. */
const PASSED_MAX = 2 * WORKER_COUNT;
const numbers = (count) => Array.from({ length: count }, (_, i) => i);
const payload = (number) => `${number}`.padEnd(256);

/**
 * Drains the queue `q` with competing workers. Returns the jobs in order, and the bytes on the
 * wire.
 */
async function compete({ connect, pass }, { hasSamples = true } = {}) {
  const result = { started: [], bytes: 0 };
  const drained = Promise.all(
    numbers(WORKER_COUNT).map(() => {
      const client = connect();
      const call = client.transport.call.bind(client.transport);
      client.transport.call = (method, request, toResult, options) => {
        if (!hasSamples) {
          for (const each of request.success ?? []) delete each.requestRange?.sample;
        }
        result.bytes += encodeToBytes(method.request, request).length;
        return call(method, request, (response) => {
          result.bytes += encodeToBytes(method.response, response).length;
          return toResult(response);
        }, options);
      };
      const options = { untilEmpty: true, reportStranded: false, ttlSeconds: 600 };
      return work(client, "q", options, async ({ item }) => {
        result.started.push(Number(item.text()));
        await turn();
      });
    }),
  );
  const workers = watched(drained);
  // Time passes only while nothing is sent, as when workers back off.
  await until(async () => {
    const { bytes } = result;
    for (let i = 0; i < 3; i++) await turn();
    if (result.bytes === bytes) await pass(100);
    return workers.isSettled;
  });
  await drained;
  return result;
}

function assertEachOnceAndNearlyInOrder(started, count) {
  assertEquals(started.toSorted((a, b) => a - b), numbers(count));
  assertEquals(started.filter((number, place) => number - place > EARLY_MAX), []);
}

fullSizeTest(
  "a job of 256 bytes costs at most 4 kB with 50 workers",
  () =>
    withClient(async (fixture) => {
      const queue = new Queue(fixture.client, "q");
      await Promise.all(numbers(2_000).map((i) => queue.enqueue(payload(i))));
      const { started, bytes } = await compete(fixture);
      assertEachOnceAndNearlyInOrder(started, 2_000);
      assert(bytes <= 4_000 * 2_000, `${bytes / 2_000} bytes per job`);
    }),
);

Deno.test("competing workers do not keep passing the oldest job", () =>
  withClient(async (fixture) => {
    const jobCount = sized(300, 1_000);
    const queue = new Queue(fixture.client, "q");
    await Promise.all(numbers(jobCount).map((i) => queue.enqueue(`${i}`)));
    const { started } = await compete(fixture);
    let oldestSince = 0;
    for (const number of numbers(jobCount)) {
      const place = started.indexOf(number);
      assert(place - oldestSince <= PASSED_MAX, `${place - oldestSince} jobs passed ${number}`);
      oldestSince = Math.max(oldestSince, place);
    }
  }));

Deno.test("competing workers drain a queue on a server that ignores samples", () =>
  withClient(async (fixture) => {
    const queue = new Queue(fixture.client, "q");
    await Promise.all(numbers(400).map((i) => queue.enqueue(`${i}`)));
    assertEachOnceAndNearlyInOrder((await compete(fixture, { hasSamples: false })).started, 400);
  }));

Deno.test("competing workers finish a priority before they reach far into the next", () =>
  withClient(async (fixture) => {
    const queue = new PriorityQueue(fixture.client, "q");
    await Promise.all(numbers(600).map((i) => queue.enqueue(`${i}`, i < 400 ? 1 : 2)));
    const { started } = await compete(fixture);
    assertEachOnceAndNearlyInOrder(started, 600);
    const overtaken = started.slice(started.findIndex((i) => i >= 400)).filter((i) => i < 400);
    assert(overtaken.length <= 4, `${overtaken.length} urgent jobs were overtaken`);
  }));

Deno.test("competing workers find the items among other keys", () =>
  withClient(async (fixture) => {
    const { client } = fixture;
    await Promise.all(numbers(300).map((i) => new Queue(client, "q").enqueue(`${i}`)));
    const { kvs } = await client.range({ prefix: "q/" });
    for (const { name } of kvs.slice(150, 250)) await client.put(`${name}/note`, "");
    assertEachOnceAndNearlyInOrder((await compete(fixture)).started, 300);
    assertEquals(await countBelow(client, "q/"), 100);
  }));
