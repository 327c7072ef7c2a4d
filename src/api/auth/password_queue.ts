import { PASSWORDS_WAITING_MAX } from "../../base/limits.ts";
import { getOrInsert } from "../../base/maps.ts";
import { rpcError } from "../errors.ts";

/** Addresses with recent failures get one turn in this many, so that they are not starved. */
const FAILED_TURN_EVERY = 4;

/** The client's address, or null for a new password, which only root can set. */
type Source = string | null;

interface Job {
  readonly start: () => Promise<unknown>;
  readonly reject: (reason: unknown) => void;
}

/**
 * A bounded, fair queue that runs one password hash at a time.
 *
 * New passwords go first. Addresses then take turns, and those without a recent failed login get
 * most of them. A full queue drops the newest job of the address with the most jobs, preferring
 * one with failures. A flood of guesses therefore locks no other client out, unless each guess
 * comes from a different network.
 */
export class PasswordQueue {
  readonly #hasFailed: (address: string) => boolean;
  /** The waiting jobs of each source, never empty. Sources are in round-robin order. */
  readonly #waiting = new Map<Source, Job[]>();
  /** The waiting jobs and the running one. */
  #jobCount = 0;
  #isBusy = false;
  #turn = 0;

  /** @param hasFailed Whether a login from an address has failed recently. */
  constructor(hasFailed: (address: string) => boolean) {
    this.#hasFailed = hasFailed;
  }

  /**
   * Runs `work` in its turn.
   * @throws {RpcError} if the job is dropped from a full queue
   */
  run<T>(source: Source, work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const jobs = getOrInsert(this.#waiting, source, () => []);
      jobs.push({ start: () => work().then(resolve, reject), reject });
      if (++this.#jobCount > PASSWORDS_WAITING_MAX) this.#dropOne();
      if (!this.#isBusy) this.#runAll();
    });
  }

  /** Runs jobs until none is waiting. Never rejects. */
  async #runAll(): Promise<void> {
    this.#isBusy = true;
    while (this.#waiting.size > 0) {
      const source = this.#nextSource();
      const jobs = this.#waiting.get(source)!;
      const job = jobs.shift()!;
      this.#waiting.delete(source);
      if (jobs.length > 0) this.#waiting.set(source, jobs);
      await job.start();
      this.#jobCount--;
    }
    this.#isBusy = false;
  }

  #nextSource(): Source {
    const isFailedTurn = ++this.#turn % FAILED_TURN_EVERY === 0;
    if (this.#waiting.has(null)) return null;
    for (const source of this.#waiting.keys()) {
      if (this.#hasFailed(source!) === isFailedTurn) return source;
    }
    return this.#waiting.keys().next().value!;
  }

  #dropOne(): void {
    let victim: Source = null;
    let victimRank = 0;
    for (const [source, { length }] of this.#waiting) {
      if (source === null) continue;
      const rank = this.#hasFailed(source) ? PASSWORDS_WAITING_MAX + length : length;
      if (rank >= victimRank) [victim, victimRank] = [source, rank];
    }
    const jobs = this.#waiting.get(victim)!;
    jobs.pop()!.reject(rpcError("too many requests"));
    if (jobs.length === 0) this.#waiting.delete(victim);
    this.#jobCount--;
  }
}
