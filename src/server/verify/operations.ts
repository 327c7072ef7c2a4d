/** The record of all workloads' requests, which `check_operations.ts` compares with the history. */
import {
  type Clock,
  KvorumError,
  OutcomeUnknownError,
  SessionLostError,
} from "../../client/mod.ts";
import { describeKey, type Version } from "./history.ts";

/** A request. No key gets a `value` twice, so an event identifies the request that caused it. */
export type Request =
  | { readonly kind: "read" | "delete"; readonly keys: readonly string[] }
  | { readonly kind: "increment"; readonly keys: readonly string[] }
  | { readonly kind: "put"; readonly keys: readonly string[]; readonly value: string }
  | Swap;

/** A transaction that sets all of `keys`, if the first was last modified at `ifRevision`. */
export interface Swap {
  readonly kind: "swap";
  readonly keys: readonly string[];
  readonly value: string;
  readonly ifRevision: number;
}

/** What the store responded. */
export interface Response {
  readonly revision: number;
  /** Whether the request changed a key, and so created `revision`. */
  readonly hasWritten: boolean;
  /** The result of an increment. */
  readonly count?: number;
  /** The keys that it returned, as they were before its own write. Null for a missing key. */
  readonly found: readonly (readonly [key: string, state: Version | null])[];
}

/** A request and its outcome. */
export interface Operation {
  readonly client: string;
  readonly request: Request;
  /** Times since the start of the run. */
  readonly sentMs: number;
  readonly endedMs: number;
  /** Of the operations that had ended when this one was sent, the one with the highest revision. */
  readonly follows: Operation | null;
  /** Null if the call failed. */
  readonly response: Response | null;
  /** Whether the call failed with an error that leaves open if it was applied. */
  readonly isOutcomeUnknown: boolean;
}

/** Records requests and their outcomes. All clients of a run share one. */
export class OperationLog {
  readonly operations: Operation[] = [];
  readonly #clock: Clock;
  readonly #startMs: number;
  #newest: Operation | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startMs = clock.nowMs();
  }

  /** The time since the start of the run. */
  get elapsedMs(): number {
    return this.#clock.nowMs() - this.#startMs;
  }

  /** Calls `send`, and records its response or rethrows its error. */
  async record<R extends Response>(
    client: string,
    request: Request,
    send: () => Promise<R>,
  ): Promise<R> {
    const sent = { client, request, sentMs: this.elapsedMs, follows: this.#newest };
    try {
      const response = await send();
      const operation = { ...sent, endedMs: this.elapsedMs, response, isOutcomeUnknown: false };
      this.operations.push(operation);
      if (response.revision > (this.#newest?.response?.revision ?? 0)) this.#newest = operation;
      return response;
    } catch (error) {
      // An aborted call fails with its signal's reason, which may be the loss of a session.
      const isOutcomeUnknown = error instanceof OutcomeUnknownError ||
        error instanceof SessionLostError || !(error instanceof KvorumError);
      this.operations.push({ ...sent, endedMs: this.elapsedMs, response: null, isOutcomeUnknown });
      throw error;
    }
  }
}

/** The response to a write that returns no keys. */
export function written({ revision }: { readonly revision: number }): Response {
  return { revision, hasWritten: true, found: [] };
}

/** Describes an operation in one line, for a counterexample. */
export function describeOperation(operation: Operation): string {
  const { client, request, sentMs, endedMs } = operation;
  const [from, to] = [sentMs, endedMs].map((ms) => (ms / 1_000).toFixed(3));
  return `${client}, ${from} to ${to} s: ${describeRequest(request)} -> ${describeEnd(operation)}`;
}

function describeRequest(request: Request): string {
  const keys = request.keys.join(", ");
  if (!("value" in request)) return `${request.kind} ${keys}`;
  const put = `put ${keys} = "${request.value}"`;
  if (request.kind === "put") return put;
  return `if ${request.keys[0]} has revision ${request.ifRevision}, ${put}`;
}

function describeEnd({ response, isOutcomeUnknown }: Operation): string {
  if (response === null) return isOutcomeUnknown ? "outcome unknown" : "rejected";
  const { revision, hasWritten, count, found } = response;
  const states = found.map(([key, state]) => `, found ${describeKey(key, state)}`).join("");
  const result = count === undefined ? states : `, returned ${count}`;
  return `${hasWritten ? "wrote" : "no change at"} revision ${revision}${result}`;
}
