/**
 * A handler that computes keeps its own session from renewing, although the store is in the same
 * thread and the object has not crashed. The lease of a task's session therefore lasts longer than
 * any computation. Its ID is noted in storage, and after a crash the next start revokes it when its
 * `ttlSeconds` are over.
 */
import type { SharedLog } from "../../../backend/serverless/shared_log.ts";
import type { Stoppable } from "../../../base/clock.ts";
import { KvorumClient } from "../../../client/client.ts";
import { KvorumError } from "../../../client/errors.ts";
import { ConnectionStatus } from "../../../client/transport/connection_status.ts";
import type { ClientTransport } from "../../../client/transport/transport.ts";
import { isNext } from "../../../proto/jobs.ts";
import { KV } from "../../../proto/kv.ts";
import { LEASE, type LeaseGrantRequest, type LeaseGrantResponse } from "../../../proto/lease.ts";
import { OBJECT_CONTEXT } from "../client/binding_transport.ts";
import type { ObjectStorage } from "../platform.ts";
import { ObjectNote } from "../store/object_notes.ts";
import type { Budget } from "./budget.ts";
import type { AlarmTask } from "./object_alarm.ts";

/**
 * The highest CPU limit that a Worker can set. Ref:
 * developers.cloudflare.com/workers/platform/limits
 */
const COMPUTE_SECONDS_MAX = 300;
const RENEWALS_PER_TTL = 3;

/**
 * Gives each run of a task its client. As a task, it revokes the sessions that a run has left
 * behind.
 */
export class TaskSessions implements AlarmTask {
  readonly name = "abandoned sessions";
  readonly #client: KvorumClient;
  readonly #note: ObjectNote<readonly string[]>;
  readonly #onError: (error: unknown) => void;
  /** The timer that renews each lease in use. */
  readonly #live = new Map<bigint, Stoppable>();
  /** When each other lease is to be revoked. */
  readonly #abandoned = new Map<bigint, number>();
  readonly #statuses = new Set<ConnectionStatus>();

  constructor(client: KvorumClient, storage: ObjectStorage, onError: (error: unknown) => void) {
    this.#client = client;
    this.#note = new ObjectNote(storage, "sessions");
    this.#onError = onError;
  }

  get dueMs(): number {
    return Math.min(...this.#abandoned.values());
  }

  /** Finds the leases that an earlier start of the object has left in a store. */
  load(log: SharedLog): void {
    for (const id of (this.#note.read() ?? []).map(BigInt)) {
      const lease = this.#live.has(id) ? null : log.machine.leases.get(id);
      if (lease === null) continue;
      const leftMs = lease.endsMs - 1_000 * COMPUTE_SECONDS_MAX - log.leaseClockMs;
      this.#abandoned.set(id, this.#client.clock.wallMs() + Math.ceil(leftMs));
    }
  }

  async run(): Promise<boolean> {
    for (const [id, dueMs] of this.#abandoned) {
      if (dueMs > this.#client.clock.wallMs()) continue;
      await this.#client.leases.revoke(id).catch((error) => {
        if (!(error instanceof KvorumError && error.code === "NOT_FOUND")) throw error;
      });
      this.#abandoned.delete(id);
    }
    return true;
  }

  /** Closes the clients of all runs, which aborts their handlers' signals. */
  clear(): void {
    for (const status of this.#statuses) status.closed();
    for (const id of this.#live.keys()) this.#forget(id);
    this.#abandoned.clear();
  }

  /**
   * Calls `run` with a client whose transactions, and so whose claims, wait while the budget is
   * spent.
   */
  async withClient<T>(budget: Budget, run: (client: KvorumClient) => Promise<T>): Promise<T> {
    const { transport: inner, host, clock, prng } = this.#client;
    const status = new ConnectionStatus(clock, OBJECT_CONTEXT);
    status.connected("the Durable Object");
    const granted = new Set<bigint>();
    const transport: ClientTransport = {
      status,
      host,
      call: async (method, request, toResult, options) => {
        const mayClaim = method.name === KV.Txn.name || isNext(method);
        while (mayClaim && budget.isSpent) await budget.nextInvocation();
        status.ended.throwIfAborted();
        if (method.name === LEASE.LeaseGrant.name) {
          const { id: proposed, ttl } = request as LeaseGrantRequest;
          const id = proposed || prng.id(63);
          granted.add(id);
          this.#hold(id, ttl);
          request = { ...request, id, ttl: ttl + COMPUTE_SECONDS_MAX };
          const original = toResult;
          toResult = (response) => original(withOwnHoldOff(response));
        }
        const deadlineMs = Math.max(options.deadlineMs, 1_000 * COMPUTE_SECONDS_MAX);
        const result = await inner.call(method, request, toResult, { ...options, deadlineMs });
        if (method.name === LEASE.LeaseRevoke.name) this.#forget((request as { id: bigint }).id);
        return result;
      },
      open: (method, request) => inner.open(method, request),
      close: () => Promise.resolve(),
    };
    this.#statuses.add(status);
    try {
      return await run(new KvorumClient(transport, this.#client));
    } finally {
      this.#statuses.delete(status);
      status.closed();
      for (const id of granted) if (this.#forget(id)) this.#abandoned.set(id, clock.wallMs());
    }
  }

  /**
   * Safety: call it before the grant, so that no crash leaves a lease that the note does not list.
   */
  #hold(id: bigint, ttlSeconds: number): void {
    if (this.#live.has(id)) return;
    const { clock, leases } = this.#client;
    const renew = async () => {
      try {
        await leases.renew(id);
      } catch {
        // The session's own renewals report a lasting failure.
      }
    };
    this.#live.set(id, clock.every(1_000 * Math.max(1, ttlSeconds) / RENEWALS_PER_TTL, renew));
    // Workers must keep draining a full store. After a crash, the lease then expires late.
    this.#note.write([...this.#live.keys(), ...this.#abandoned.keys()].map(String), this.#onError);
  }

  /** Returns whether the lease was in use. */
  #forget(id: bigint): boolean {
    this.#live.get(id)?.stop();
    return this.#live.delete(id);
  }
}

/** After a restore, a task waits for the TTL that it chose, and not for its longer lease. */
function withOwnHoldOff<R>(response: R): R {
  const { holdOff } = response as LeaseGrantResponse;
  return holdOff
    ? { ...response, holdOff: { ms: holdOff.ms - 1_000 * COMPUTE_SECONDS_MAX } }
    : response;
}
