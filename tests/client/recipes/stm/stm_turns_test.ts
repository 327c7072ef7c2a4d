/** How the `transact` calls of one client take turns, and what they repeat. */
import { assertEquals, assertRejects } from "@std/assert";
import { Queue, transact } from "../../../../src/entries/client.ts";
import { Turn } from "../../../../src/client/recipes/stm/stm_turns.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { turn, watched, withClient } from "../fixture.ts";

const { signal } = new AbortController();

function turnsOf(count) {
  const client = { clock: new ManualClock(), host: {} };
  return [client.clock, ...Array.from({ length: count }, () => new Turn(client))];
}

Deno.test("a turn waits for the calls ahead on each of its keys, and takes its place once", async () => {
  const [clock, a, b, both, later] = turnsOf(4);
  assertEquals([await a.take(["a"], signal), await b.take(["b"], signal)], [false, false]);
  assertEquals([both.contended(["a", "c"]), a.contended(["a", "b"])], [["a"], []]);
  const taking = both.take(["a", "b"], signal);
  const state = watched(taking);
  a.end();
  await turn();
  assertEquals([state.isSettled, later.contended(["a"])], [false, ["a"]]);
  b.end();
  assertEquals([await taking, await both.take(["c"], signal)], [true, false]);
  both.end();
  assertEquals([later.contended(["a", "b", "c"]), clock.timers], [[], 0]);
});

Deno.test("a turn ends after a second, counted from the end of its own wait", async () => {
  const [clock, ...line] = turnsOf(3);
  const states = line.map((each) => watched(each.take(["a"], signal)));
  for (const [stepMs, begun] of [[0, 1], [999, 1], [1, 2], [999, 2], [1, 3]]) {
    clock.advance(stepMs);
    await turn();
    assertEquals(states.filter(({ isSettled }) => isSettled).length, begun);
  }
});

Deno.test("the wait for a turn ends with its signal", async () => {
  const [, first, aborting] = turnsOf(2);
  await first.take(["a"], signal);
  const stop = new AbortController();
  const taking = aborting.take(["a"], stop.signal);
  stop.abort(new Error("stopped"));
  await assertRejects(() => taking, Error, "stopped");
});

for (const [calls, runMs] of [[60, 300], [15, 1_500]]) {
  Deno.test(`transact() commits ${calls} queued calls of ${runMs} ms, past the client's deadline`, () =>
    withClient(async ({ client, pass }) => {
      const all = Promise.allSettled(
        Array.from({ length: calls }, () =>
          transact(client, async (memory) => {
            const count = Number((await memory.get("count"))?.text() ?? 0);
            await new Promise((resolve) => client.clock.after(runMs, resolve));
            memory.put("count", `${count + 1}`);
          })),
      );
      const state = watched(all);
      while (!state.isSettled) await pass(100);
      assertEquals((await client.get("count")).text(), `${calls}`);
    }));
}

Deno.test("transact() frees its turn when it throws after a conflict", () =>
  withClient(async ({ client }) => {
    let attempts = 0;
    const failing = transact(client, async (memory) => {
      await memory.get("a");
      if (++attempts > 1) throw new Error("gives up");
      await client.put("a", "rival");
      memory.put("a", "mine");
    });
    await assertRejects(() => failing, Error, "gives up");
    const next = await transact(client, async (memory) => {
      memory.put("a", `${(await memory.get("a")).text()}!`);
    });
    assertEquals(next.attempts, 1);
  }));

Deno.test("transact() runs an operation of do() once, in the attempt that commits", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    let attempts = 0;
    await transact(client, async (memory) => {
      await memory.get("a");
      memory.do(queue.enqueueOp(`attempt ${++attempts}`));
      if (attempts === 1) await client.put("a", "rival");
    });
    assertEquals([(await queue.dequeue()).text(), await queue.tryDequeue()], ["attempt 2", null]);
  }));
