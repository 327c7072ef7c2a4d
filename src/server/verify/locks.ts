/** The lock workload: clients take turns at a lock and at an election, and make fenced writes. */
import { compare, type Held, lead, lock, op } from "../../client/mod.ts";
import { pause } from "../../platform/wait.ts";
import { linkSignals } from "../../client/calls/signals.ts";
import { type Context, type Participant, tolerate } from "./context.ts";
import type { Tally } from "./guarantees.ts";
import { describeKey, type History, type Version } from "./history.ts";

/** About how many requests one hold takes: grant, enter, wait, write and revoke. */
export const REQUESTS_PER_HOLD = 7;
/** How many clients contend for the lock, and for the election. */
export const CONTENDERS = 3;
/**
 * A short lease expires during a fault, which the run should see. A slow store cannot renew it,
 * though, so a contender doubles its TTL after each failed turn.
 */
const TTL_SECONDS_MIN = 3;
const TTL_SECONDS_MAX = 12;
/** A holder writes its token to this prefix and the name of what it holds. */
const FENCED = "fenced/";
const NAMES = ["lock", "election"] as const;

type Name = typeof NAMES[number];

/** Contends for one lock and one election. All clients of a run share one. */
export class Locks {
  readonly #context: Context;
  readonly #holdMs: number;
  /** The functions that are running, by what they hold. */
  readonly #holders: Record<Name, Set<Held>> = { lock: new Set(), election: new Set() };

  /** @param holdMs How long each holder stays, which bounds the rate of requests. */
  constructor(context: Context, holdMs: number) {
    this.#context = context;
    this.#holdMs = holdMs;
  }

  /** Contends until the signal aborts, as each of the participants in turn. */
  async run(participants: readonly Participant[], signal: AbortSignal): Promise<void> {
    const repeat = async (name: Name) => {
      let ttlSeconds = TTL_SECONDS_MIN;
      for (let turn = 0; !signal.aborted; turn++) {
        const participant = participants[turn % participants.length];
        const hasHeld = await this.#takeTurn(name, participant, ttlSeconds, signal);
        ttlSeconds = hasHeld ? TTL_SECONDS_MIN : Math.min(TTL_SECONDS_MAX, 2 * ttlSeconds);
        await pause(this.#context.clock, this.#holdMs / 2, signal);
      }
    };
    await Promise.all(NAMES.map(repeat));
  }

  /** Waits and holds once. Returns false if a call fails, or the wait takes too long. */
  async #takeTurn(
    name: Name,
    participant: Participant,
    ttlSeconds: number,
    stop: AbortSignal,
  ): Promise<boolean> {
    const { signal, abort, release } = linkSignals(stop);
    // Each contender ahead may hold, and then leave its entry to expire.
    const timer = this.#context.clock.after(
      CONTENDERS * (this.#holdMs + 1_000 * ttlSeconds),
      abort,
    );
    let hasHeld = false;
    const contend = name === "lock" ? lock : lead;
    await contend(participant.client, name, { ttlSeconds, signal }, async (held: Held) => {
      timer.stop();
      // `lead` would otherwise campaign again.
      await this.#hold(name, participant, held).finally(abort);
      hasHeld = true;
    }).catch((error) => tolerate(this.#context, error, signal)).finally(() => {
      timer.stop();
      release();
    });
    return hasHeld;
  }

  async #hold(name: Name, participant: Participant, held: Held): Promise<void> {
    const { key, token, signal } = held;
    this.#holders[name].add(held);
    try {
      const request = { kind: "put", keys: [FENCED + name], value: `${token}` } as const;
      const { succeeded } = await this.#context.log.record(participant.name, request, async () => {
        const { revision, succeeded } = await participant.client.txn()
          .when(compare.createRevision(key, "==", token))
          .do(op.put(FENCED + name, request.value))
          .commit({ signal });
        return { revision, succeeded, hasWritten: succeeded, found: [] };
      });
      // Why: after a stall of this process, the timers of lost holders fire before a new one does.
      // The stall may also come during the pause, so a holder that begins then is left to its own
      // check.
      const overlapping = [...this.#holders[name]];
      await pause(this.#context.clock, 1, signal);
      this.#checkAlone(name, held, overlapping, succeeded);
      if (succeeded) this.#context.onProgress(name === "lock" ? "locks held" : "elections won");
      await pause(this.#context.clock, this.#holdMs, signal);
    } finally {
      this.#holders[name].delete(held);
    }
  }

  /** Checks what the holders believe. `checkFencing` checks what the store did. */
  #checkAlone(name: Name, held: Held, overlapping: readonly Held[], hasKey: boolean): void {
    const { tally } = this.#context;
    const describe = ({ key, token }: Held) => `the holder of ${key} has token ${token}`;
    const live = overlapping.filter(({ signal }) => !signal.aborted);
    if (live.length > 1) {
      tally.violate("locks", `Two clients hold the ${name} at once`, ...live.map(describe));
    }
    if (!hasKey && !held.signal.aborted) {
      tally.violate("locks", `A client lost the ${name} within its TTL`, describe(held));
    }
  }
}

/** Whether a key is a contender's entry, which the client's recipe writes. */
export function isQueueKey(key: string): boolean {
  return NAMES.some((name) => key.startsWith(`${name}/`));
}

/** Checks that each fenced write came from the oldest contender of its revision. */
export function checkFencing(history: History, tally: Tally): void {
  for (const name of NAMES) {
    // In the order of creation, so that the first is the holder.
    const queue = new Map<string, Version>();
    const track = (change: Version) => {
      if (!change.key.startsWith(`${name}/`)) return;
      if (change.value === null) queue.delete(change.key);
      else queue.set(change.key, change);
    };
    history.initial.toSorted((a, b) => a.createRevision - b.createRevision).forEach(track);
    for (const change of history.batches.flatMap(({ changes }) => changes)) {
      track(change);
      if (change.key !== FENCED + name) continue;
      tally.count("locks");
      const [holder] = queue.values();
      if (change.value === `${holder?.createRevision}`) continue;
      tally.violate(
        "locks",
        `A client wrote its token without holding the ${name}`,
        describeKey(change.key, change),
        holder ? `the holder of ${holder.key} has token ${holder.createRevision}` : "no holder",
      );
    }
  }
}
