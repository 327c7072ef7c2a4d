import { checkClient } from "../../calls/arguments.ts";
import type { KvorumClient, WaitOptions } from "../../client.ts";
import type { Data } from "../../data.ts";
import { KvorumError } from "../../errors.ts";
import { Leadership } from "./election.ts";
import {
  callHandler,
  type Fenced,
  type HoldOptions,
  type MaybeOptions,
  NO_DEADLINE,
  optionsAndRun,
  runInSessions,
} from "../sessions/hold.ts";
import { checkOptions, handOut } from "../../../platform/options.ts";

/** A shorter term is followed by a pause, so that elections cannot run in a tight loop. */
const SHORT_TERM_MS = 100;
const SHORT_TERM_PAUSE_MS = 250;
/** A term ends only after its function, so a lost session's lease can be revoked at once. */
const AWAITS_ITS_FUNCTION = { functionsEnded: () => {} };

/** Options of {@linkcode lead}. */
export interface LeadOptions extends Omit<HoldOptions, "deadlineMs"> {
  /**
   * The value that observers see, such as a name or an address.
   *
   * @default {""}
   */
  readonly value?: Data;
}

/** The argument of the leader's function. */
export interface Leading extends Fenced {
  /** Changes the leader's value. Rejects with a `KvorumError` if leadership has been lost. */
  proclaim(value: Data, options?: WaitOptions): Promise<void>;
}

/**
 * Takes part in a leader election until the signal aborts or the client is closed. It runs the
 * function while it is the leader, and campaigns again afterwards. The election is that of
 * {@linkcode Leadership}; `leaderOf` reads its leader.
 *
 * The function should run until its signal aborts. If it returns earlier, the next candidate takes
 * over. After a term of under 100 ms, this candidate pauses for 250 ms.
 *
 * @throws whatever the function throws, except errors caused by its own signal or an unreachable
 * cluster, and a `retryable` `KvorumError`
 * @throws {KvorumError} `FAILED_PRECONDITION` if the client's in-process store has stopped
 *
 * @example Two candidates take turns
 * ```ts
 * import { lead } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const stop = new AbortController();
 * const leaders: string[] = [];
 * const candidate = (value: string) =>
 *   lead(cluster.client, "scheduler", { value, signal: stop.signal }, () => {
 *     leaders.push(value); // A real leader works until its signal aborts.
 *     if (new Set(leaders).size === 2) stop.abort();
 *   });
 * await Promise.all([candidate("host-1"), candidate("host-2")]);
 * console.log(leaders);
 * ```
 */
export async function lead(
  client: KvorumClient,
  name: string,
  ...rest: MaybeOptions<LeadOptions, (leading: Leading) => void | Promise<void>>
): Promise<void> {
  checkClient(client);
  const [given, run] = optionsAndRun(rest);
  const options = checkOptions(
    given,
    { ttlSeconds: "any", value: "any", signal: "any" },
    NO_DEADLINE,
  );
  await runInSessions(client, options, async (session, signal) => {
    const leadership = await Leadership.campaign(session, name, options.value ?? "", { signal });
    const { token, key, fence } = leadership;
    const proclaim = (value: Data, wait?: WaitOptions) => leadership.proclaim(value, wait);
    const startMs = client.clock.nowMs();
    const leading = handOut({ signal, token, key, fence, proclaim });
    await callHandler(session, signal, () => run(leading), isRetryable);
    if (signal.aborted || client.clock.nowMs() - startMs >= SHORT_TERM_MS) return;
    return SHORT_TERM_PAUSE_MS;
  }, AWAITS_ITS_FUNCTION);
}

function isRetryable(error: unknown): boolean {
  return error instanceof KvorumError && error.retryable;
}
