// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
import { KvorumError, latestWriter, Lock, lock, Session } from "@kvorum/kvorum";
import { historyOf } from "./chaos.ts";
import { sleep } from "./environment.ts";
import { Holders } from "./holders.ts";

const VALUES = "order/values/";
const LOCKS = "order/locks/";
/** Longer than a run, so that an entry without a holder stays until the check. */
const TTL_SECONDS = 600;
/** Longer than a clean-up takes once the faults have ended. */
const SETTLE_MS = 30_000;

/** The events that the runs of this workload must produce. */
export const ORDER_EVENTS = ["writes given up", "acquisitions given up", "session locks held"];

/**
 * Gives up writes and acquisitions after short deadlines. No key may go back to an older value, and
 * no lock may lose its holder's entry or keep an entry without a holder.
 */
export class WriteOrder {
  #holders = new Holders();
  /** They stay open for the check, because closing a client would delete its entries. */
  #clients = [];

  async run(name, env, findings, signal) {
    const [alone, shared] = [env.connect(), env.connect()];
    this.#clients.push(alone, shared);
    const prng = env.prng.fork(name);
    const short = () => ({ deadlineMs: 100 + prng.next() * 1_500 });
    const countAs = (what) => (error) => {
      if (!(error instanceof KvorumError)) throw error;
      findings.count(what);
    };
    const repeat = async (pauseMs, step) => {
      for (let serial = 1; !signal.aborted; serial++) {
        await step(String(serial));
        await sleep(env, prng.next() * pauseMs);
      }
    };
    const put = (client, key, value) =>
      client.put(`${VALUES}${name}/${key}`, value, short()).catch(countAs("writes given up"));
    const save = latestWriter(shared, (value) => put(shared, "latest", value));
    const saving = [];
    const work = (held) =>
      this.#holders.hold(env, findings, ["the lock"], held, () => sleep(env, prng.next() * 1_200));
    let session = null;

    await Promise.all([
      repeat(600, (serial) => put(alone, "awaited", serial)),
      repeat(600, (serial) => void saving.push(save(serial).catch(countAs("fences given up")))),
      // Other writes are in flight beside the fenced ones.
      repeat(600, () => shared.put("order/other", "").catch(countAs("calls that failed"))),
      repeat(600, async () => {
        try {
          if (!session?.isLive) session = await Session.open(shared, { ttlSeconds: TTL_SECONDS });
          await using held = await Lock.acquire(session, `${LOCKS}a`, short());
          findings.count("session locks held");
          await work(held.lost);
        } catch (error) {
          countAs("acquisitions given up")(error.suppressed ?? error);
        }
      }),
      repeat(
        3_000,
        () =>
          lock(
            shared,
            `${LOCKS}a`,
            { ...short(), ttlSeconds: TTL_SECONDS },
            (it) => work(it.signal),
          )
            .catch(countAs("acquisitions given up")),
      ),
    ]);
    await Promise.all(saving);
  }

  async check(truth, env, findings) {
    const last = new Map();
    for (const { key, value } of await historyOf(truth, VALUES, Infinity)) {
      if (Number(value) <= last.get(key)) {
        findings.report(`${key}: ${value} after ${last.get(key)}`);
      }
      last.set(key, Number(value));
    }
    const endMs = env.clock.nowMs() + SETTLE_MS;
    const entries = async () => (await truth.range({ prefix: LOCKS })).kvs.map(({ name }) => name);
    while ((await entries()).length > 0 && env.clock.nowMs() < endMs) await sleep(env, 500);
    for (const name of await entries()) findings.report(`the entry ${name} has no holder`);
    await Promise.all(this.#clients.map((client) => client.close()));
  }
}
