// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
import { KvorumError, OutcomeUnknownError } from "@kvorum/kvorum";
import { openKv } from "@kvorum/kvorum/kv";
import { sleep } from "./environment.ts";

const DATABASE = "accounts";
const ACCOUNTS = [["account", 1], ["account", 2]];
const TRANSFERS = ["transfers"];

/** Moves money between two accounts with `openKv`, and counts the transfers with `sum`. */
export class KvAccounts {
  #acknowledged = 0;
  #unknown = 0;

  async run(name, env, findings, signal) {
    await using client = env.connect();
    using kv = await openKv(client, DATABASE);
    const prng = env.prng.fork(name);
    while (!signal.aborted) {
      await this.#transfer(kv, findings).catch((error) => {
        if (!(error instanceof KvorumError)) throw error;
        if (error instanceof OutcomeUnknownError) this.#unknown++;
        findings.countFailure(error);
      });
      await sleep(env, prng.next() * 300);
    }
  }

  async check(truth, _env, findings) {
    using kv = await openKv(truth, DATABASE);
    const { count } = await this.#read(kv, findings);
    if (count > this.#acknowledged + this.#unknown) {
      findings.report(`${count} transfers, of ${this.#acknowledged} and ${this.#unknown} unknown`);
    }
  }

  async #transfer(kv, findings) {
    const { from, to } = await this.#read(kv, findings);
    const { ok } = await kv.atomic().check(from, to)
      .set(from.key, from.value - 1).set(to.key, to.value + 1).sum(TRANSFERS, 1n)
      .commit();
    if (ok) this.#acknowledged++;
    findings.count(ok ? "transfers" : "transfers that lost a race");
  }

  /**
   * Reads all entries, and checks that they agree with each other and with every earlier commit.
   */
  async #read(kv, findings) {
    const acknowledged = this.#acknowledged;
    const [from, to, transfers] = await kv.getMany([...ACCOUNTS, TRANSFERS]);
    const count = Number(transfers.value?.value ?? 0);
    if ((from.value ?? 0) !== -count || (to.value ?? 0) !== count || count < acknowledged) {
      findings.report(
        `openKv read the balances ${from.value} and ${to.value} and ${count} transfers, ` +
          `after ${acknowledged} were acknowledged`,
      );
    }
    return { from, to, count };
  }
}
