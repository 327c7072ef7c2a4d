import { RpcError } from "../../../src/base/rpc_error.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import type { RegisterOperation } from "../../simulator/linearizability/register.ts";
import { linearizability } from "../../simulator/linearizability/search.ts";
import { type Environment, type Findings, sleep } from "../../chaos/environment.ts";

const KEYS = ["register/a", "register/b", "register/c"];
/** A caller stops waiting for a dead or paused instance after this long. */
const WAIT_MS_MAX = 8_000;

/** Reads and writes that are never retried. */
export interface PlainStore {
  put(key: string, value: string): Promise<unknown>;
  get(key: string): Promise<string | null>;
}

/** Reads and writes a few keys through random instances, for the linearizability checker. */
export class Registers {
  readonly #histories = new Map(KEYS.map((key) => [key, [] as RegisterOperation[]]));
  #count = 0;

  async run(
    ground: Environment,
    pick: () => PlainStore | null,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, prng } = ground;
    while (!signal.aborted) {
      await sleep(ground, prng.next() * 100);
      const store = pick();
      if (store === null) continue;
      const key = KEYS[prng.between(0, KEYS.length)];
      const invokedMs = clock.nowMs();
      const value = prng.chance(0.5) ? `${++this.#count}` : null;
      const result = await attempt(ground, value === null ? store.get(key) : store.put(key, value));
      const returnedMs = result === undefined ? Infinity : clock.nowMs();
      if (value === null && result === undefined) continue;
      const action = value === null
        ? { type: "read", value: result as string | null } as const
        : { type: "write", value } as const;
      this.#histories.get(key)!.push({ action, invokedMs, returnedMs });
    }
  }

  /** @param written Every value in the store's history of these keys. */
  check(written: readonly string[], findings: Findings): void {
    const applied = new Set(written);
    if (applied.size < written.length) findings.report("a register write was applied twice");
    for (const [key, history] of this.#histories) {
      // A failed write that never took effect explains no read, and only slows the search.
      const relevant = history.filter(({ action, returnedMs }) =>
        returnedMs !== Infinity || applied.has(action.value!)
      );
      const verdict = linearizability(relevant);
      if (verdict !== "linearizable") findings.report(`${key}: ${verdict}`);
      for (const { action } of relevant) {
        findings.count(`register ${action.type}s`);
        if (action.type === "write" && !applied.has(action.value!)) {
          findings.report(`${key}: ${action.value} was acknowledged and is lost`);
        }
      }
    }
  }
}

/** The result of a call, or undefined if it fails as it may or takes too long. */
export async function attempt<T>(
  { clock }: Pick<Environment, "clock">,
  call: Promise<T>,
): Promise<T | undefined> {
  const late = Promise.withResolvers<undefined>();
  const timer = clock.after(WAIT_MS_MAX, () => late.resolve(undefined));
  try {
    return await Promise.race([call, late.promise]);
  } catch (error) {
    if (error instanceof RpcError || error instanceof MemberError) return undefined;
    throw error;
  } finally {
    timer.stop();
  }
}
