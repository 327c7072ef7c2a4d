import { assert, assertEquals, assertRejects } from "@std/assert";
import { LongWrites } from "../../../src/api/services/long_writes.ts";
import { SliceScheduler } from "../../../src/base/slice_scheduler.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { settle } from "../../support/virtual_time.ts";

/** Writes that stay in flight until the test completes them. */
class Log {
  readonly clock = new ManualClock();
  readonly writes = new LongWrites(new SliceScheduler(this.clock));
  readonly begun: number[] = [];
  readonly #ends: (() => void)[] = [];

  write(units: number): Promise<number> {
    return this.writes.run(units, () => {
      this.begun.push(units);
      return new Promise((resolve) => this.#ends.push(() => resolve(units)));
    });
  }

  async pass(ms: number): Promise<void> {
    for (let i = 0; i < ms; i++) {
      this.clock.advance(1);
      await this.settle();
    }
  }

  async settle(): Promise<void> {
    await settle();
  }

  /** Completes the writes in flight. */
  async end(): Promise<void> {
    for (const end of this.#ends.splice(0)) end();
    await this.settle();
  }
}

Deno.test("LongWrites admits short writes immediately and long ones one at a time", async () => {
  const log = new Log();
  const all = [log.write(1_000_000), log.write(1_000_000), log.write(100), log.write(5_000)];
  assertEquals(log.begun, [1_000_000, 100]);
  await log.pass(100);
  assertEquals(log.begun, [1_000_000, 100]);
  await log.end();
  // A pause as long as the work follows.
  await log.pass(500);
  assertEquals(log.begun, [1_000_000, 100]);
  while (log.begun.length < 4) {
    await log.pass(100);
    await log.end();
  }
  await log.end();
  assertEquals(await Promise.all(all), [1_000_000, 1_000_000, 100, 5_000]);
  assertEquals(log.clock.timers, 0);
});

Deno.test("LongWrites admits medium writes together while longer ones wait", async () => {
  const log = new Log();
  const long = [log.write(500_000), log.write(500_000)];
  await log.end();
  const middle = Array.from({ length: 6 }, () => log.write(4_000));
  await log.pass(20);
  assertEquals(log.begun, [500_000, ...Array(4).fill(4_000)]);
  await log.end();
  await log.pass(20);
  assertEquals(log.begun.length, 7);
  while (log.begun.length < 8) {
    await log.end();
    await log.pass(100);
  }
  await log.end();
  await Promise.all([...long, ...middle]);
});

Deno.test("LongWrites rejects a write that has waited too long, without proposing it", async () => {
  const log = new Log();
  const stuck = log.write(1_000_000);
  const late = assertRejects(() => log.write(1_000_000), Error, "too many requests");
  await log.pass(5_100);
  await late;
  assertEquals(log.begun, [1_000_000]);
  await log.end();
  assertEquals(await stuck, 1_000_000);
  const failing = log.writes.run(1_000, () => Promise.reject(new Error("no leader")));
  await assertRejects(() => failing, Error, "no leader");
  const next = log.write(1_000);
  await log.pass(2_000);
  assert(log.begun.includes(1_000));
  await log.end();
  await next;
});
