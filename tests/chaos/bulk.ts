// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
import { KvorumError, op, OutcomeUnknownError } from "@kvorum/kvorum";
import { sleep } from "./environment.ts";

const LARGE = "bulk/large";
/** Large enough to span pages and database rows, and to make snapshots frequent. */
const LARGE_BYTES = 300_000;
const KEYS_PER_TXN = 100;
const TXNS = 3;
const PAUSE_MS = 1_000;
const EXPIRY_MS_MAX = 60_000;

function largeValue(round) {
  return `${round} `.repeat(LARGE_BYTES).slice(0, LARGE_BYTES);
}

/** Rewrites a large value, and writes many keys that one delete or one lease's expiry removes. */
export class Bulk {
  /** The rounds whose large value the store may hold now. */
  #candidates = new Set();
  /** The last round whose put was acknowledged. */
  #acknowledged = 0;

  async run(_name, env, findings, signal) {
    await using client = env.connect();
    for (let round = 1; !signal.aborted; round++) {
      try {
        await this.#rewriteLarge(client, round, findings);
        if (round % 2 === 0) await this.#deleteMany(client, round, findings);
        else await this.#fill(client, `bulk/expiring/${round}/`, await client.leases.grant(2));
        findings.count("bulk rounds");
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
        findings.countFailure(error);
      }
      await sleep(env, PAUSE_MS);
    }
  }

  async check(truth, env, findings) {
    await this.#readLarge(truth, findings);
    const countLeft = async () =>
      (await truth.range({ prefix: "bulk/expiring/" }, { countOnly: true })).count;
    for (let leftMs = EXPIRY_MS_MAX; await countLeft() > 0; leftMs -= 100) {
      if (leftMs <= 0) return findings.report(`${await countLeft()} keys outlived their lease`);
      await sleep(env, 100);
    }
  }

  async #rewriteLarge(client, round, findings) {
    await this.#readLarge(client, findings);
    try {
      await client.put(LARGE, largeValue(round));
    } catch (error) {
      if (error instanceof OutcomeUnknownError) this.#candidates.add(round);
      throw error;
    }
    // A write of unknown outcome may still arrive, so it stays a candidate.
    this.#candidates.delete(this.#acknowledged);
    this.#candidates.add(this.#acknowledged = round);
  }

  async #readLarge(client, findings) {
    const text = (await client.get(LARGE))?.text();
    if (text === undefined && this.#acknowledged === 0) return;
    if ([...this.#candidates].some((round) => text === largeValue(round))) return;
    findings.report(
      `${LARGE} has ${text?.length} bytes from "${text?.slice(0, 20)}", ` +
        `not the value of round ${[...this.#candidates].join(" or ")}`,
    );
  }

  async #deleteMany(client, round, findings) {
    const prefix = `bulk/deleted/${round}/`;
    await this.#fill(client, prefix);
    const { deleted } = await client.delete({ prefix });
    const { count } = await client.range({ prefix }, { countOnly: true });
    if (deleted !== TXNS * KEYS_PER_TXN || count > 0) {
      findings.report(`a delete of ${prefix} removed ${deleted} keys and left ${count}`);
    }
  }

  async #fill(client, prefix, lease) {
    const options = lease === undefined ? {} : { lease: lease.id };
    for (let txn = 0; txn < TXNS; txn++) {
      const put = (_, i) => op.put(`${prefix}${txn}/${i}`, "x".repeat(50), options);
      await client.txn().do(...Array.from({ length: KEYS_PER_TXN }, put)).commit();
    }
  }
}
