import { equalBytes } from "../../base/bytes.ts";
import { toHex } from "../../base/hex.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { sha256 } from "../../base/sha256.ts";
import { encodeUtf8 } from "../../base/utf8.ts";
import {
  type KnownDatabase,
  KnownDatabases,
} from "../../core/state_machine/databases/known_databases.ts";
import type { DatabaseRecord, DatabaseToken } from "../../proto/database.ts";
import { type Backend, NO_LEASES } from "../../backend/backend.ts";
import { EntryReader } from "./entry_reader.ts";

/** Verified tokens that are cached per database. */
const VERIFIED_MAX = 256;

/** A database, and the token that opened it. */
export interface OpenDatabase {
  readonly name: string;
  readonly record: DatabaseRecord;
  /** The database ID as clients see it. */
  readonly uuid: string;
  readonly entries: EntryReader;
  readonly token: DatabaseToken;
}

/** The text of an access token: its ID and its secret. */
export function tokenText(id: string, secret: string): string {
  return `kvorum-${id}-${secret}`;
}

/** The stored hash of a token's secret. The secret is random, so it needs no slow hash. */
export function secretHash(secret: string): Uint8Array {
  return sha256(encodeUtf8(secret));
}

/** Checks access tokens against database records. */
export class DatabaseAccess {
  readonly #backend: Backend;
  readonly #known: KnownDatabases;
  /** Verified tokens by database, so that each secret is hashed once. */
  readonly #verified = new WeakMap<KnownDatabase, Map<string, OpenDatabase>>();

  constructor(backend: Backend) {
    this.#backend = backend;
    this.#known = new KnownDatabases(backend.machine.store);
  }

  /**
   * Opens a database with a token. On failure it retries after a linearizable read, since the token
   * may have just been created through another member.
   * @throws {RpcError} if the database does not exist or the token is invalid
   */
  async open(name: string, token: string): Promise<OpenDatabase> {
    const here = this.find(name, token);
    if (here !== null) return here;
    await this.#backend.linearize(NO_LEASES);
    const found = this.find(name, token);
    if (found !== null) return found;
    throw new RpcError(
      GrpcCode.UNAUTHENTICATED,
      `There is no database "${name}", or the access token is not valid for it. ` +
        "Run `kvorum kv list` to list databases, or `kvorum kv token` to create a token.",
    );
  }

  /** Opens a database using local state only, or returns null. */
  find(name: string, token: string): OpenDatabase | null {
    const known = this.#known.find(name);
    if (known === null) return null;
    const verified = this.#verified.get(known) ?? new Map<string, OpenDatabase>();
    let database = verified.get(token);
    if (database === undefined) {
      const { record } = known;
      const matched = this.#verify(record, token);
      if (matched === null) return null;
      const entries = new EntryReader(this.#backend, known);
      database = { name, record, uuid: uuidOf(record.id), entries, token: matched };
      if (verified.size >= VERIFIED_MAX) verified.clear();
      verified.set(token, database);
      this.#verified.set(known, verified);
    }
    const { expiresAtMs } = database.token;
    return expiresAtMs > 0 && expiresAtMs <= this.#backend.clock.wallMs() ? null : database;
  }

  #verify({ tokens }: DatabaseRecord, text: string): DatabaseToken | null {
    const token = tokens.find(({ id }) => text.startsWith(tokenText(id, "")));
    if (token === undefined) return null;
    const secret = text.slice(tokenText(token.id, "").length);
    // Safety: the timing of a comparison of hashes reveals nothing about the secret.
    return equalBytes(secretHash(secret), token.secretHash) ? token : null;
  }
}

/** Formats 16 bytes as a UUID. */
function uuidOf(id: Uint8Array): string {
  return toHex(id).replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}
