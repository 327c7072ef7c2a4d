// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
import { keepChanges, KvorumError, listChanges, op, revert, status } from "@kvorum/kvorum";
import { sleep } from "./environment.ts";
import { JOURNALED } from "./journaled_range.ts";

const { prefix: PREFIX } = JOURNALED;
const PAIR = [`${PREFIX}a`, `${PREFIX}b`];
/** Small, so that the journal evicts throughout a run. */
const BUDGET_BYTES = 16_384;
const JOURNAL_LEVEL = 7;

/**
 * Writes, deletes and reverts two keys that must always be equal, and compares the journal with
 * the acknowledged writes.
 */
export class Journaled {
  #truth;
  #serial = 0;
  /** The pair's value after each acknowledged revision, or null if it was deleted. */
  #states = new Map();

  prepare(truth) {
    this.#truth = truth;
    return Promise.resolve();
  }

  async run(name, env, findings, signal) {
    await using client = env.connect();
    const prng = env.prng.fork(name);
    let isOn = false;
    while (!signal.aborted) {
      try {
        isOn ||= await this.#turnOn();
        if (isOn) await this.#step(client, prng, findings);
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
        findings.countFailure(error);
      }
      await sleep(env, prng.next() * 300);
    }
  }

  async check(truth, _env, findings) {
    if (this.#states.size > 0) await this.#checkListing(truth, findings);
  }

  /** A new cluster reaches the journal's level once all its members have started. */
  async #turnOn() {
    if ((await status(this.#truth)).level < JOURNAL_LEVEL) return false;
    await keepChanges(this.#truth, PREFIX, { bytes: BUDGET_BYTES });
    return true;
  }

  async #step(client, prng, findings) {
    const choice = prng.next();
    if (choice < 0.5 || this.#states.size === 0) {
      const value = `${++this.#serial} ${"x".repeat(100)}`;
      const puts = PAIR.map((key) => op.put(key, value));
      this.#states.set((await client.txn().do(...puts).commit()).revision, value);
      findings.count("journaled writes");
    } else if (choice < 0.6) {
      const { revision, deleted } = await client.delete(JOURNALED);
      if (deleted > 0) this.#states.set(revision, null);
    } else if (choice < 0.85) {
      const [to, value] = [...this.#states].at(
        -prng.between(1, Math.min(20, this.#states.size) + 1),
      );
      const { revision, put, deleted } = await revert(client, JOURNALED, { to });
      if (put.length + deleted.length > 0) this.#states.set(revision, value);
      findings.count("reverts");
    } else await this.#checkListing(client, findings);
  }

  async #checkListing(client, findings) {
    const acknowledged = [...this.#states];
    const { changes, since } = await listChanges(client, JOURNALED, { limit: 0 });
    const byRevision = Map.groupBy(changes.toReversed(), ({ revision }) => revision);
    const textOf = (kv) => kv?.text() ?? null;
    let previous;
    for (const [revision, pair] of byRevision) {
      const [before, after] = [textOf(pair[0].before), textOf(pair[0].after)];
      const isWhole = pair.length === 2 && textOf(pair[1].before) === before &&
        textOf(pair[1].after) === after;
      if (!isWhole || previous !== undefined && previous !== before) {
        findings.report(
          `the journal's revision ${revision} follows ${previous}: ${JSON.stringify(pair)}`,
        );
      }
      previous = after;
    }
    for (const [revision, value] of acknowledged) {
      const [recorded] = byRevision.get(revision) ?? [];
      if (revision > since && (recorded === undefined || textOf(recorded.after) !== value)) {
        findings.report(`the journal since ${since} lacks the write of revision ${revision}`);
      }
    }
  }
}
