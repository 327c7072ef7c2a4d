/**
 * KV Connect: serves Deno KV databases from the store. `KvConnect` routes requests,
 * `DatabaseAccess` checks tokens, and `EntryReader` and `DatabaseWrites` read and write entries.
 */
import { STATUS_CODE } from "@std/http/status";
import { ByteWriter } from "../../base/byte_writer.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { encodeUtf8 } from "../../base/utf8.ts";
import type { BytesHandler } from "../../net/http2/bytes_exchange.ts";
import { HeaderField } from "../../net/http2/hpack/header_field.ts";
import type { RequestHead } from "../../net/http2/request_head.ts";
import { toVersionstamp } from "../../core/state_machine/databases/versionstamp.ts";
import { encode } from "../../proto/codec.ts";
import { DATABASES_PATH } from "../../proto/database.ts";
import {
  AtomicWrite,
  AtomicWriteOutput,
  AtomicWriteStatus,
  SnapshotRead,
  SnapshotReadOutput,
  SnapshotReadStatus,
  Watch,
} from "../../proto/kv_connect.ts";
import type { MessageSchema } from "../../proto/schema.ts";
import { remoteOf } from "../../base/remote.ts";
import type { Auditor } from "../audit.ts";
import { basePathOf } from "../base_path.ts";
import { ANONYMOUS_CONTEXT } from "../call_context.ts";
import { requestDecoder } from "../decode_request.ts";
import { reported } from "../errors.ts";
import { UNBUFFERED } from "../gateway/responses.ts";
import { httpStatus } from "../gateway/status.ts";
import { type BodyIntake, readBody } from "../gateway/body_intake.ts";
import { type Backend, NO_LEASES } from "../../backend/backend.ts";
import { watchLimitOf } from "../services/watch_limit.ts";
import { DatabaseAccess, type OpenDatabase } from "./database_access.ts";
import { DatabaseWrites } from "./database_writes.ts";
import { watchEntries } from "./entry_watch.ts";
import { errorResponse, NOT_POST, TEXT } from "./responses.ts";
import { checkAtomicWrite, checkSnapshotRead, checkWatch } from "./check_requests.ts";

const decodeRequest = requestDecoder(GrpcCode.INVALID_ARGUMENT, "The request is malformed");

/** The supported protocol versions, newest first. */
const VERSIONS = [3, 2, 1];
/** How long clients may cache a database's metadata. Deno refreshes it every minute anyway. */
const METADATA_MS = 86_400_000;

const READ = "snapshot_read";
const WRITE = "atomic_write";
const METHODS: readonly string[] = [READ, WRITE, "watch"];

const PROTOBUF = "application/x-protobuf";
const OK_FIELDS = [new HeaderField(":status", "200"), new HeaderField("content-type", PROTOBUF)];
const TEXT_FIELD = new HeaderField("content-type", TEXT);

/** The read consistency, which is a segment of the path. */
type Consistency = "strong" | "eventual";

/** An authenticated request. */
interface Opened {
  readonly database: OpenDatabase;
  readonly token: string;
  readonly isStrong: boolean;
  /** One of {@linkcode METHODS}, or empty for the metadata exchange. */
  readonly method: string;
  /** The decoded request, for the audit log. */
  message: object;
}

interface KvConnectOptions {
  readonly backend: Backend;
  readonly intake: BodyIntake;
  /** Shared with the database service, so that both count towards one quota. */
  readonly writes?: DatabaseWrites;
  /** Aborts when the server stops. */
  readonly signal: AbortSignal | undefined;
  /** Receives every request. */
  readonly auditor?: Auditor | undefined;
  readonly onInternalError: (error: Error, path: string) => void;
}

/**
 * KV Connect, the protocol of `Deno.openKv("https://…/kv/NAME")`. Ref: denoland/denokv,
 * proto/kv-connect.md.
 *
 * Safety: Deno resends a write indefinitely, without a request ID, after a 5xx status or a lost
 * response. A 5xx is therefore returned only when nothing was applied.
 */
export class KvConnect {
  readonly #writes: DatabaseWrites;
  readonly #options: KvConnectOptions;
  readonly #access: DatabaseAccess;
  readonly #writer = new ByteWriter(4_096);

  constructor(options: KvConnectOptions) {
    this.#options = options;
    this.#access = new DatabaseAccess(options.backend);
    this.#writes = options.writes ??
      new DatabaseWrites(options.backend, options.signal, options.onInternalError);
  }

  /** Serves a request for a path below {@linkcode DATABASES_PATH}. The promise never rejects. */
  async route(path: string, request: Request): Promise<Response> {
    if (request.method !== "POST") return errorResponse(STATUS_CODE.MethodNotAllowed, NOT_POST);
    let opened: Opened | null = null;
    try {
      opened = await this.#open(path, (name) => request.headers.get(name));
      const response = await this.#serve(opened, request);
      this.#audit(path, request, opened);
      return response;
    } catch (thrown) {
      this.#audit(path, request, opened, thrown);
      const { status, message } = this.#refuse(thrown, path);
      return errorResponse(status, message);
    }
  }

  async #serve(opened: Opened, request: Request): Promise<Response> {
    if (opened.method === "") return await this.#describe(opened, request);
    if (opened.method === "watch") return await this.#watch(opened, request);
    const body = await readBody(request, this.#options.intake);
    const respond = await this.#readOrWrite(opened, body) as Uint8Array<ArrayBuffer>;
    return new Response(respond, { headers: { "content-type": PROTOBUF } });
  }

  /** Audits a request under its token's ID; it has no user. */
  #audit(path: string, request: Request, opened: Opened | null, error?: unknown): void {
    const { auditor } = this.#options;
    if (auditor === undefined) return;
    const [name, , method] = path.slice(DATABASES_PATH.length).split("/");
    const fields = { name, id: opened?.database.token.id ?? "", ...opened?.message };
    const context = { ...ANONYMOUS_CONTEXT, remote: remoteOf(request) };
    auditor.record(`Database/${method || "open"}`, "", fields, context, error);
  }

  /**
   * The HTTP/2 fast path for reads and writes, which are nearly all requests. It is off while
   * auditing, because it does not know the client's address.
   */
  handlerOf({ method, path }: RequestHead): BytesHandler | null {
    const isOurs = method === "POST" && path.startsWith(DATABASES_PATH) &&
      (path.endsWith(`/${READ}`) || path.endsWith(`/${WRITE}`));
    const { backend, auditor } = this.#options;
    return isOurs && backend.isReady && auditor === undefined ? this.#serveBytes : null;
  }

  readonly #serveBytes: BytesHandler = async (body, { path, fields }) => {
    try {
      const opened = await this.#open(path, (name) => valueOf(fields, name));
      return { fields: OK_FIELDS, body: await this.#readOrWrite(opened, body) };
    } catch (thrown) {
      const { status, message } = this.#refuse(thrown, path);
      const head = [new HeaderField(":status", String(status)), TEXT_FIELD];
      return { fields: head, body: encodeUtf8(message) };
    }
  };

  /** Converts an error to a status and a message, and reports it if it was unexpected. */
  #refuse(thrown: unknown, path: string): { status: number; message: string } {
    const error = reported(thrown, path, this.#options.onInternalError);
    return { status: httpStatus(error.code), message: error.message };
  }

  /**
   * Authenticates a request and parses its path.
   * @throws {RpcError} if the path is unknown or the token is invalid
   */
  async #open(path: string, field: (name: string) => string | null): Promise<Opened> {
    const [name, consistency, method = "", ...rest] = path.slice(DATABASES_PATH.length).split("/");
    const token = /^Bearer +(\S+)$/i.exec(field("authorization") ?? "")?.[1] ?? "";
    // A backend that has slept may hold a revoked token, and entries too old even for an eventual
    // read.
    const refreshed = this.#options.backend.onDemand?.refresh();
    if (refreshed) await refreshed;
    const database = this.#access.find(name, token) ?? await this.#access.open(name, token);
    const isStrong = consistency === ("strong" satisfies Consistency);
    const opened = { database, token, isStrong, method, message: {} };
    if (consistency === undefined) return opened;
    const isKnown = isStrong || consistency === ("eventual" satisfies Consistency);
    if (!isKnown || !METHODS.includes(method) || rest.length > 0) {
      throw new RpcError(GrpcCode.NOT_FOUND, "Unknown KV Connect path");
    }
    // Safety: a client of an earlier database with the same name must not reach this one.
    const id = field("x-denokv-database-id") ?? field("x-transaction-domain-id");
    if (id === database.uuid) return opened;
    const text = "The database was dropped and recreated; open it again";
    throw new RpcError(GrpcCode.INVALID_ARGUMENT, text);
  }

  /** Serves a read or a write, and returns the encoded response. */
  #readOrWrite(opened: Opened, body: Uint8Array): Promise<Uint8Array> {
    return opened.method === READ ? this.#read(opened, body) : this.#write(opened, body);
  }

  /**
   * The metadata exchange: negotiates the protocol version and returns the database's endpoints.
   */
  async #describe({ database, token }: Opened, request: Request): Promise<Response> {
    const body = new TextDecoder().decode(await readBody(request, this.#options.intake));
    const supported = supportedVersions(body);
    const version = VERSIONS.find((version) => supported.includes(version));
    if (version === undefined) {
      const text = `This server supports KV Connect versions ${VERSIONS.join(", ")}`;
      throw new RpcError(GrpcCode.INVALID_ARGUMENT, text);
    }
    // Relative to the URL that the client opened, so that a proxy's path prefix is kept. The first
    // version takes only absolute URLs.
    const base = version === 1
      ? new URL(request.url).origin + basePathOf(request) + DATABASES_PATH
      : "./";
    const endpoints = (["strong", "eventual"] satisfies Consistency[]).map((consistency) => ({
      url: `${base}${database.name}/${consistency}`,
      consistency,
    }));
    const expiresAt = new Date(this.#options.backend.clock.wallMs() + METADATA_MS).toISOString();
    const databaseId = database.uuid;
    return Response.json({ version, databaseId, endpoints, token, expiresAt });
  }

  async #read(opened: Opened, body: Uint8Array): Promise<Uint8Array> {
    const { backend } = this.#options;
    const { isStrong, database: { entries } } = opened;
    const read = decodeRequest(SnapshotRead, body);
    opened.message = read;
    checkSnapshotRead(read);
    if (isStrong) await backend.linearize(NO_LEASES);
    const respond = () =>
      this.#encode(SnapshotReadOutput, {
        ranges: read.ranges.map((range) => ({ values: entries.range(range) })),
        readDisabled: false,
        readIsStronglyConsistent: isStrong,
        status: SnapshotReadStatus.SUCCESS,
      });
    const { slices } = backend;
    const bytes = slices.mayWrite ? respond() : await slices.run(respond);
    slices.noteWritten(bytes.length);
    return bytes;
  }

  async #write(opened: Opened, body: Uint8Array): Promise<Uint8Array> {
    const reading = { hasUnknown: false };
    const write = decodeRequest(AtomicWrite, body, reading);
    opened.message = write;
    checkAtomicWrite(write);
    const asSent = reading.hasUnknown ? null : body;
    const { failedChecks, revision } = await this.#writes.write(opened.database, write, asSent);
    const { SUCCESS, CHECK_FAILURE } = AtomicWriteStatus;
    const isDone = failedChecks.length === 0;
    return this.#encode(AtomicWriteOutput, {
      status: isDone ? SUCCESS : CHECK_FAILURE,
      versionstamp: isDone
        ? toVersionstamp(revision, opened.database.record.versionBase)
        : EMPTY_BYTES,
      failedChecks,
    });
  }

  #encode<T extends object>(schema: MessageSchema<T>, message: T): Uint8Array {
    this.#writer.reset();
    encode(schema, message, this.#writer);
    return this.#writer.copy();
  }

  async #watch(opened: Opened, request: Request): Promise<Response> {
    const { backend, signal, intake } = this.#options;
    const { database, token } = opened;
    const { keys } = decodeRequest(Watch, await readBody(request, intake));
    opened.message = { keys };
    checkWatch({ keys });
    // The watch starts no earlier than anything the client has seen through another member.
    await backend.linearize({ signal: request.signal, ...NO_LEASES });
    const limit = watchLimitOf(backend.machine.watches);
    if (limit !== null) {
      throw new RpcError(GrpcCode.UNAVAILABLE, `The limit of ${limit} is reached`);
    }
    const body = watchEntries({
      backend,
      reader: database.entries,
      databaseId: database.record.id,
      keys: keys.map(({ key }) => key.slice()),
      isAllowed: () => this.#access.find(database.name, token) !== null,
      signal,
    });
    const headers = { "content-type": "application/octet-stream", ...UNBUFFERED };
    return new Response(body, { headers });
  }
}

/** The first value of a header field. */
function valueOf(fields: readonly HeaderField[], wanted: string): string | null {
  for (const { name, value } of fields) if (name === wanted) return value;
  return null;
}

/** A client that sends no body supports only version 1. */
function supportedVersions(body: string): readonly unknown[] {
  if (body === "") return [1];
  try {
    const { supportedVersions } = JSON.parse(body);
    return Array.isArray(supportedVersions) ? supportedVersions : [];
  } catch {
    return [];
  }
}
