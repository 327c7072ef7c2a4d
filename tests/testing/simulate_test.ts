import { assert, assertEquals, assertRejects } from "@std/assert";
import { lock, Queue, schedule, work } from "../../src/entries/client.ts";
import { simulate, type Simulated, SimulationError } from "../../src/testing/mod.ts";

/** A resource outside the cluster. */
interface Bank {
  balance: number;
  deposits: number;
  /** The highest fencing token that it has seen. */
  token: number;
}
const bank = () => ({ balance: 0, deposits: 0, token: 0 });
const check = ({ shared, ensure }: Simulated<Bank>) =>
  ensure(shared.balance === shared.deposits, "a deposit is lost");

/** Deposits under a lock. Without fencing this looks correct but is not. */
async function deposit(
  { connect, sleep, shared }: Simulated<Bank>,
  isFenced: boolean,
): Promise<void> {
  const client = connect();
  for (let i = 0; i < 20; i++) {
    await lock(client, "account", async ({ token }) => {
      // Reads present the token too, so that an older holder cannot write after this read.
      const isRefused = () => isFenced && token < shared.token;
      if (isRefused()) return;
      shared.token = token;
      const before = shared.balance;
      await sleep(500);
      if (isRefused()) return;
      shared.balance = before + 1;
      shared.deposits++;
    });
  }
}

async function firstFailure(isFenced: boolean, seeds: number): Promise<SimulationError | null> {
  for (let seed = 1; seed <= seeds; seed++) {
    try {
      await simulate(seed, (simulated) => deposit(simulated, isFenced), { shared: bank, check });
    } catch (error) {
      assert(error instanceof SimulationError, String(error));
      return error;
    }
  }
  return null;
}

Deno.test("simulate() finds and shrinks a missing fencing token bug", async () => {
  const failure = await firstFailure(false, 30);
  assert(failure !== null);
  assert(failure.faults.includes("pauses"), `${failure.faults}`);
  assert(failure.message.startsWith("a deposit is lost"), failure.message);
  assert(failure.trace.some((line) => line.includes("paused")));
  // The reported options replay the failure.
  const { seed, faults, durationMs } = failure;
  assert(durationMs < 60_000, `${durationMs}`);
  const options = { shared: bank, check, faults, durationMs };
  const again = await assertRejects(
    () => simulate(seed, (simulated) => deposit(simulated, false), options),
    SimulationError,
  );
  assertEquals([again.message, again.trace], [failure.message, failure.trace]);
});

Deno.test("simulate() passes the same program with fencing", async () => {
  assertEquals(await firstFailure(true, 8), null);
});

Deno.test("simulate() loses no scheduled run or job when workers crash", async () => {
  const shared = () => ({ done: new Set<string>(), times: new Set<number>() });
  await simulate(3, async ({ connect, instance, sleep, signal, shared }) => {
    const client = connect();
    await Promise.all([
      schedule(client, "job", { everySeconds: 5, signal }, ({ time }) => {
        shared.times.add(time.getTime() / 5_000);
      }),
      work(client, "mails", { signal }, async ({ item }) => {
        await sleep(100);
        shared.done.add(item.text());
      }),
      instance === 0 ? new Queue(client, "mails").enqueue("hello") : null,
    ]);
  }, {
    shared,
    check({ shared: { done, times }, ensure }) {
      ensure(done.has("hello"), "the mail was not sent");
      const all = [...times].sort((a, b) => a - b);
      ensure(all.length > 3 && all.length === all[all.length - 1] - all[0] + 1, `missed: ${all}`);
    },
  });
});

Deno.test("simulate() never passes because a numeric option made it run nothing", async () => {
  for (const [instances, expected] of [[null, 2], ["3", 3]]) {
    let count = 0;
    await simulate(1, () => void count++, { instances, durationMs: "100", faults: [] });
    assertEquals(count, expected);
  }
  for (const name of ["instances", "durationMs"]) {
    await assertRejects(() => simulate(1, () => {}, { [name]: NaN }), TypeError, name);
  }
  const failing = () => simulate(1, () => Promise.reject(new Error()), { durationMs: null });
  assertEquals(typeof (await assertRejects(failing, SimulationError)).durationMs, "number");
});

Deno.test("simulate() reports a program that never ends, and one that throws", async () => {
  const endless = () =>
    simulate(1, () => new Promise<void>(() => {}), { durationMs: 1_000, faults: [] });
  await assertRejects(endless, SimulationError, "did not end");
  const failure = await assertRejects(
    () => simulate(1, () => Promise.reject(new RangeError("mine"))),
    SimulationError,
    "mine",
  );
  assert(failure.cause instanceof RangeError);
  assertEquals(failure.faults, []);
});
