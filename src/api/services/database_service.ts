import { keyAfter, prefixEnd } from "../../base/bytes.ts";
import { toHex } from "../../base/hex.ts";
import { PageSizes } from "../../base/page_sizes.ts";
import { COUNTERS_LEVEL } from "../../base/level.ts";
import { randomBytes } from "../../base/prng.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { decodeUtf8 } from "../../base/utf8.ts";
import {
  DATABASE_ID_BYTES,
  DROPPED_PREFIX,
  droppedKey,
  entriesPrefix,
  readRecord,
  recordKey,
  RECORDS_PREFIX,
} from "../../core/state_machine/databases/layout.ts";
import { encodeBase64Url } from "../../proto/base64.ts";
import { create, encodeToBytes } from "../../proto/codec.ts";
import {
  DATABASE_NAME,
  type DatabaseAdvanceRequest,
  type DatabaseCommitRequest,
  type DatabaseCommitResponse,
  type DatabaseCreateRequest,
  type DatabaseDropRequest,
  type DatabaseListResponse,
  type DatabaseReadRequest,
  type DatabaseReadResponse,
  DatabaseRecord,
  type DatabaseRelayRequest,
  type DatabaseRelayResponse,
  type DatabaseToken,
  type DatabaseTokenAddRequest,
  type DatabaseTokenRemoveRequest,
  type DatabaseTokenResponse,
} from "../../proto/database.ts";
import {
  Compare,
  CompareTarget,
  DeleteRangeRequest,
  type KV,
  PutRequest,
  RangeRequest,
  type RequestOp,
  TxnRequest,
  type TxnResponse,
} from "../../proto/kv.ts";
import type { Done, Empty } from "../../proto/rpc.ts";
import type { CallContext } from "../call_context.ts";
import { invalidRequest, rpcError } from "../errors.ts";
import type { Guarded } from "../contract.ts";
import { secretHash, tokenText } from "../kv_connect/database_access.ts";
import { DatabaseSizes } from "../kv_connect/database_sizes.ts";
import type { DatabaseWrites } from "../kv_connect/database_writes.ts";
import type { Relay } from "../kv_connect/relay.ts";
import type { Backend } from "../../backend/backend.ts";
import { TooMuchDataError } from "./byte_limits.ts";
import { CLIENT_TOKEN, DatabaseEntries, hasClientToken } from "./database_entries.ts";

/** The default quota of a database. */
const QUOTA_BYTES = 1_073_741_824;
const TOKENS_MAX = 100;
/** An attempt fails only if another caller has changed the record, usually by preparing it too. */
const PREPARE_ATTEMPTS_MAX = 5;
const TOKEN_ID_BYTES = 6;
const SECRET_BYTES = 32;
/** Entries of a dropped database that one request deletes. */
const DELETE_BATCH_KEYS = 5_000;

/**
 * Manages Deno KV databases and their tokens. Their records are ordinary keys, read and written as
 * the caller, so the usual access rules apply.
 */
export class DatabaseService {
  readonly #backend: Backend;
  readonly #kv: Guarded<typeof KV>;
  readonly #sizes: DatabaseSizes;
  readonly #relay: Relay;
  readonly #entries: DatabaseEntries;

  constructor(backend: Backend, kv: Guarded<typeof KV>, writes: DatabaseWrites, relay: Relay) {
    this.#backend = backend;
    this.#kv = kv;
    this.#sizes = new DatabaseSizes(backend);
    this.#relay = relay;
    const prepare = (name: string, context: CallContext) => this.#prepare(name, context);
    this.#entries = new DatabaseEntries(backend, writes, prepare);
  }

  /** Reads entries for `openKv`. */
  read(request: DatabaseReadRequest, context: CallContext): Promise<DatabaseReadResponse> {
    return this.#entries.read(request, context);
  }

  /** Applies an atomic write for `openKv`. */
  write(request: DatabaseCommitRequest, context: CallContext): Promise<DatabaseCommitResponse> {
    return this.#entries.write(request, context);
  }

  /** Serves a KV Connect request that a read replica forwards. */
  relay(request: DatabaseRelayRequest, context: CallContext): AsyncIterable<DatabaseRelayResponse> {
    return this.#relay(request, context);
  }

  /** Creates a database, and returns its first token. */
  async create(
    { name, quotaBytes }: DatabaseCreateRequest,
    context: CallContext,
  ): Promise<DatabaseTokenResponse> {
    checkName(name);
    if (quotaBytes < 0) throw invalidRequest("a quota must not be negative");
    // Clean up first: if this fails, nothing was created and no token is lost.
    await this.#deleteDropped(context);
    const { token, text } = this.#generateToken(false, 0);
    const record = {
      id: randomBytes(this.#backend.prng, DATABASE_ID_BYTES),
      quotaBytes: quotaBytes || QUOTA_BYTES,
      tokens: [token],
    };
    const done = await this.#replace(name, 0, record, context);
    if (!done.succeeded) {
      throw new RpcError(GrpcCode.ALREADY_EXISTS, `The database "${name}" already exists`);
    }
    return { header: done.header!, token: text, id: token.id };
  }

  /** Lists the databases with their sizes. */
  async list(_request: Empty, context: CallContext): Promise<DatabaseListResponse> {
    const { kvs, header } = await this.#range(RECORDS_PREFIX, context);
    const databases = [];
    for (const { key, value } of kvs) {
      const record = readRecord(value);
      if (record === null) continue;
      const { id, quotaBytes, tokens } = record;
      const size = await this.#sizes.measure(id);
      databases.push({
        name: decodeUtf8(key.subarray(RECORDS_PREFIX.length)),
        quotaBytes,
        ...size,
        tokens: tokens.filter(({ id }) => id !== CLIENT_TOKEN.id).map((token) => ({
          ...token,
          secretHash: new Uint8Array(0),
        })),
      });
    }
    return { header: header!, databases };
  }

  /** Drops a database: revokes access atomically, then deletes its entries. */
  async drop({ name }: DatabaseDropRequest, context: CallContext): Promise<Done> {
    const { record, modRevision } = await this.#read(name, context);
    const done = await this.#txn(name, modRevision, [
      { requestDeleteRange: create(DeleteRangeRequest, { key: recordKey(name) }) },
      { requestPut: create(PutRequest, { key: droppedKey(record.id) }) },
    ], context);
    if (!done.succeeded) throw concurrentChange(name);
    await this.#deleteDropped(context);
    return { header: done.header! };
  }

  /** Creates an access token. */
  async tokenAdd(
    { name, readOnly, ttlSeconds }: DatabaseTokenAddRequest,
    context: CallContext,
  ): Promise<DatabaseTokenResponse> {
    if (ttlSeconds < 0) throw invalidRequest("a token's TTL must not be negative");
    const { record, modRevision } = await this.#read(name, context);
    const nowMs = this.#backend.clock.wallMs();
    const { token, text } = this.#generateToken(
      readOnly,
      ttlSeconds === 0 ? 0 : nowMs + ttlSeconds * 1_000,
    );
    const unexpired = record.tokens.filter(({ expiresAtMs }) =>
      expiresAtMs === 0 || expiresAtMs > nowMs
    );
    if (unexpired.length >= TOKENS_MAX) {
      throw invalidRequest(`"${name}" has ${TOKENS_MAX} tokens: remove some`);
    }
    const tokens = [...unexpired, token];
    const done = await this.#replace(name, modRevision, { ...record, tokens }, context);
    if (!done.succeeded) throw concurrentChange(name);
    return { header: done.header!, token: text, id: token.id };
  }

  /** Revokes an access token. */
  async tokenRemove(
    { name, id }: DatabaseTokenRemoveRequest,
    context: CallContext,
  ): Promise<Done> {
    const { record, modRevision } = await this.#read(name, context);
    const tokens = record.tokens.filter((token) => token.id !== id);
    if (tokens.length === record.tokens.length) {
      throw new RpcError(GrpcCode.NOT_FOUND, `The database "${name}" has no token "${id}"`);
    }
    const done = await this.#replace(name, modRevision, { ...record, tokens }, context);
    if (!done.succeeded) throw concurrentChange(name);
    return { header: done.header! };
  }

  /** Makes later versionstamps exceed a version. The versionstamps of existing entries rise too. */
  async advance({ name, version }: DatabaseAdvanceRequest, context: CallContext): Promise<Done> {
    if (version >= 2n ** 63n) throw invalidRequest("a version must be below 2^63");
    const { record, modRevision } = await this.#read(name, context);
    const { level, store } = this.#backend.machine;
    if (level < COUNTERS_LEVEL) throw rpcError("level too low");
    // Safety: a base only moves past all issued versions, so that no earlier one passes a check.
    const isBehind = (record.versionBase ?? 0n) + BigInt(store.revision) < version;
    const advanced = isBehind ? { ...record, versionBase: version } : record;
    const done = await this.#replace(name, modRevision, advanced, context);
    if (!done.succeeded) throw concurrentChange(name);
    return { header: done.header! };
  }

  /** Returns a database's record with `CLIENT_TOKEN`, and creates either if it is missing. */
  async #prepare(name: string, context: CallContext): Promise<DatabaseRecord> {
    checkName(name);
    const request = create(RangeRequest, { key: recordKey(name) });
    for (let left = PREPARE_ATTEMPTS_MAX; left > 0; left--) {
      const [kv] = (await this.#kv.range(request, context)).kvs;
      const old = kv === undefined ? null : readRecord(kv.value);
      if (old !== null && hasClientToken(old)) return old;
      const record = {
        ...old,
        id: old?.id ?? randomBytes(this.#backend.prng, DATABASE_ID_BYTES),
        quotaBytes: old?.quotaBytes ?? QUOTA_BYTES,
        tokens: [...old?.tokens ?? [], CLIENT_TOKEN],
      };
      const { succeeded } = await this.#replace(name, kv?.modRevision ?? 0, record, context);
      if (succeeded) return record;
    }
    throw concurrentChange(name);
  }

  #generateToken(readOnly: boolean, expiresAtMs: number): { token: DatabaseToken; text: string } {
    const { prng } = this.#backend;
    const id = toHex(randomBytes(prng, TOKEN_ID_BYTES));
    const secret = encodeBase64Url(randomBytes(prng, SECRET_BYTES));
    const token = { id, secretHash: secretHash(secret), readOnly, expiresAtMs };
    return { token, text: tokenText(id, secret) };
  }

  async #read(
    name: string,
    context: CallContext,
  ): Promise<{ record: DatabaseRecord; modRevision: number }> {
    const request = create(RangeRequest, { key: recordKey(name) });
    const [kv] = (await this.#kv.range(request, context)).kvs;
    const record = kv === undefined ? null : readRecord(kv.value);
    if (record !== null) return { record, modRevision: kv.modRevision };
    throw new RpcError(GrpcCode.NOT_FOUND, `There is no database "${name}"`);
  }

  #range(prefix: Uint8Array, context: CallContext) {
    const request = create(RangeRequest, { key: prefix, rangeEnd: prefixEnd(prefix) });
    return this.#kv.range(request, context);
  }

  #replace(
    name: string,
    modRevision: number,
    record: DatabaseRecord,
    context: CallContext,
  ): Promise<TxnResponse> {
    const value = encodeToBytes(DatabaseRecord, record);
    const requestPut = create(PutRequest, { key: recordKey(name), value });
    return this.#txn(name, modRevision, [{ requestPut }], context);
  }

  /** Runs `success` if the record is still at `modRevision`; zero means that it must not exist. */
  #txn(
    name: string,
    modRevision: number,
    success: RequestOp[],
    context: CallContext,
  ): Promise<TxnResponse> {
    const isAsRead = create(Compare, {
      key: recordKey(name),
      target: CompareTarget.MOD,
      modRevision,
    });
    return this.#kv.txn(create(TxnRequest, { compare: [isAsRead], success }), context);
  }

  /** Deletes the entries of dropped databases, including those of an interrupted drop. */
  async #deleteDropped(context: CallContext): Promise<void> {
    const { kvs } = await this.#range(DROPPED_PREFIX, context);
    for (const { key } of kvs) {
      const prefix = entriesPrefix(key.subarray(DROPPED_PREFIX.length));
      await this.#deleteBelow(prefix, context);
      await this.#kv.deleteRange(create(DeleteRangeRequest, { key }), context);
    }
  }

  async #deleteBelow(prefix: Uint8Array, context: CallContext): Promise<void> {
    const range = create(RangeRequest, {
      key: prefix,
      rangeEnd: prefixEnd(prefix),
      keysOnly: true,
    });
    for (const pages = new PageSizes(DELETE_BATCH_KEYS);;) {
      const page = await this.#kv.range({ ...range, limit: pages.keyCount }, context);
      const last = page.kvs.at(-1);
      if (last === undefined) return;
      const rangeEnd = keyAfter(last.key);
      try {
        await this.#kv.deleteRange(create(DeleteRangeRequest, { key: prefix, rangeEnd }), context);
        pages.adaptTo(page);
      } catch (error) {
        if (!(error instanceof TooMuchDataError) || !pages.shrink()) throw error;
      }
    }
  }
}

function checkName(name: string): void {
  if (!DATABASE_NAME.test(name)) {
    throw invalidRequest(
      `a database name must have 1 to 64 letters, digits, "-", "_" or ".", got "${name}"`,
    );
  }
}

function concurrentChange(name: string): RpcError {
  const text = `kvorum: the database "${name}" was changed concurrently; retry`;
  return new RpcError(GrpcCode.ABORTED, text);
}
