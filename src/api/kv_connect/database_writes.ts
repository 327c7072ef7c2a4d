import { ByteWriter } from "../../base/byte_writer.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { encode } from "../../proto/codec.ts";
import { CommandKind } from "../../proto/command.ts";
import { Login } from "../../proto/login.ts";
import {
  type DatabaseRecord,
  DatabaseWriteRequest,
  type DatabaseWriteResponse,
} from "../../proto/database.ts";
import { type AtomicWrite, MutationType } from "../../proto/kv_connect.ts";
import type { EncodedMessage } from "../../proto/schema.ts";
import { MemberError, type MemberErrorReason } from "../../backend/errors.ts";
import { type OnInternalError, rpcError } from "../errors.ts";
import type { Backend } from "../../backend/backend.ts";
import type { OpenDatabase } from "./database_access.ts";
import { DatabaseQuotas, DatabaseSizes } from "./database_sizes.ts";
import { OUTCOME_UNKNOWN } from "./responses.ts";
import { reclaimSpaceOrThrow } from "../quota/quota.ts";

/**
 * How long a write waits for a leader. Failing earlier makes the client resend it, and KV Connect
 * has no request IDs to detect duplicates.
 */
const HOLD_MS = 60_000;
/** A generous estimate of an entry's overhead in the store. */
const ENTRY_OVERHEAD_BYTES = 256;

/** A longer encoding can only contain repeated fields, so it is re-encoded for the log. */
const SENT_BYTES_MAX = 1_048_576;

/** Errors after which a write was certainly not proposed, and may be resent. */
const NOT_PROPOSED: readonly MemberErrorReason[] = [
  "too many requests",
  "no leader",
  "leader changed",
];

/** The result of an accepted write. */
export interface WriteResult {
  readonly failedChecks: number[];
  readonly revision: number;
}

/** Proposes atomic writes. */
export class DatabaseWrites {
  readonly #backend: Backend;
  readonly #signal: AbortSignal | undefined;
  readonly #quotas: DatabaseQuotas;
  readonly #writer = new ByteWriter(4_096);

  /** @param signal Aborts when the server stops. */
  constructor(backend: Backend, signal: AbortSignal | undefined, report: OnInternalError) {
    this.#backend = backend;
    this.#signal = signal;
    this.#quotas = new DatabaseQuotas(backend.clock, new DatabaseSizes(backend), report);
  }

  /**
   * Applies a write, or reports which checks failed.
   * @param asSent The client's encoding of the write, if the log may store it unchanged.
   * @throws {RpcError} `UNAVAILABLE` if nothing was applied and the client may retry; `ABORTED` if
   * the outcome is unknown
   */
  async write(
    { name, record, token }: OpenDatabase,
    write: AtomicWrite,
    asSent: Uint8Array | null,
  ): Promise<WriteResult> {
    if (this.#signal?.aborted === true) throw rpcError("stopped");
    if (token.readOnly) throw refused("the access token is read-only", GrpcCode.PERMISSION_DENIED);
    if (!await this.admits(record, write)) {
      const text = `The database "${name}" is full: its quota is ${record.quotaBytes} bytes`;
      throw new RpcError(GrpcCode.RESOURCE_EXHAUSTED, text);
    }
    const hasExpiry = write.mutations.some(({ expireAtMs }) => expireAtMs > 0);
    const isAsSent = asSent !== null && asSent.length <= SENT_BYTES_MAX && !hasExpiry;
    const sent: AtomicWrite | AtomicWrite & EncodedMessage = isAsSent
      ? { ...write, encoded: asSent }
      : hasExpiry
      ? this.#withRelativeExpiry(write)
      : write;
    const writer = this.#writer;
    writer.reset();
    encode(DatabaseWriteRequest, { database: name, tokenId: token.id, write: sent }, writer);
    const { reason, response, revision } = await this.#propose(writer.copy());
    if (reason !== null) throw rpcError(reason);
    const { failedChecks, refusal } = response as DatabaseWriteResponse;
    if (refusal !== "") throw refused(refusal);
    return { failedChecks, revision };
  }

  /**
   * Whether a write fits its database.
   * @throws {RpcError} if it does not fit the store
   */
  async admits(record: DatabaseRecord, { mutations }: AtomicWrite): Promise<boolean> {
    let addedBytes = 0;
    let costBytes = 0;
    for (const { key, value, mutationType } of mutations) {
      if (mutationType === MutationType.DELETE) continue;
      const entryBytes = key.length + (value?.data.length ?? 0);
      addedBytes += entryBytes;
      costBytes += entryBytes + ENTRY_OVERHEAD_BYTES;
    }
    if (!await this.#quotas.admits(record, addedBytes)) return false;
    if (!this.#backend.hasSpaceFor(costBytes)) await reclaimSpaceOrThrow(this.#backend, costBytes);
    return true;
  }

  /**
   * Converts expiry times to durations, which the cluster's lease clock then counts. An entry that
   * has already expired gets 1 ms.
   */
  #withRelativeExpiry(write: AtomicWrite): AtomicWrite {
    const nowMs = this.#backend.clock.wallMs();
    const mutations = write.mutations.map((mutation) =>
      mutation.expireAtMs <= 0
        ? mutation
        : { ...mutation, expireAtMs: Math.max(1, mutation.expireAtMs - nowMs) }
    );
    return { ...write, mutations };
  }

  async #propose(body: Uint8Array) {
    try {
      const options = { login: Login.Internal, timeoutMs: HOLD_MS };
      return await this.#backend.propose(CommandKind.DatabaseWrite, body, options);
    } catch (error) {
      if (!(error instanceof MemberError)) throw error;
      if (NOT_PROPOSED.includes(error.reason)) {
        throw new RpcError(
          GrpcCode.UNAVAILABLE,
          "The cluster is unavailable; the write was not applied",
          { cause: error },
        );
      }
      if (error.reason === "not capable") throw error;
      throw new RpcError(GrpcCode.ABORTED, OUTCOME_UNKNOWN, { cause: error });
    }
  }
}

function refused(why: string, code: GrpcCode = GrpcCode.INVALID_ARGUMENT): RpcError {
  return new RpcError(code, `Cannot apply the write: ${why}`);
}
