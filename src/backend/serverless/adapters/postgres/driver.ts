/**
 * The part of the `pg` driver that the adapter uses, and its two extensions. `pg` ships no types.
 */
import type { ConnectionOptions, TLSSocket } from "node:tls";
import pg from "pg";
import { fromHex } from "../../../../base/hex.ts";
import { DatabaseRejectedError } from "../../errors.ts";
import type { Parser, PreparedStatements } from "./prepared_statements.ts";
import { limitSends, PROBE_CLIENT } from "./session_limits.ts";
import { isOnWorkers } from "../../../../platform/workers.ts";
import { DENO, holdUntilVerified } from "./tls.ts";

/**
 * A result row. A `bytea` is a `Uint8Array`, a `boolean` a boolean, and any other value a string.
 */
export type Row = Readonly<Record<string, unknown>>;

/** Settings of a client, by the driver's names. */
export interface ClientSettings {
  readonly host: string;
  /** The address to connect to. `host` still names the server for TLS and the password file. */
  readonly ip?: string;
  readonly ssl: false | ConnectionOptions;
  /** libpq's `channel_binding`, which the driver does not know. */
  readonly channelBinding: string;
  readonly [name: string]: unknown;
}

/** One connection. */
export interface Client {
  /** The server process that the handshake named. A pooler invents one. */
  readonly processID: number;
  readonly connection: Wire;
  connect(): Promise<void>;
  query(query: object): unknown;
  on(event: "error", listener: (error: Error) => void): void;
  on(event: "notification", listener: (message: { readonly payload: string }) => void): void;
  end(): Promise<void>;
}

/** The driver's protocol layer. */
interface Wire extends Parser {
  readonly stream: TLSSocket;
  prependListener(event: "sslconnect", listener: () => void): void;
  prependOnceListener(
    event: "readyForQuery",
    listener: (message: { status: string }) => void,
  ): void;
  emit(event: "error", error: Error): void;
  bind(message: object): void;
  execute(message: object): void;
  sync(): void;
  on(event: "notice", listener: (notice: Notice) => void): void;
  off(event: "notice", listener: (notice: Notice) => void): void;
}

/** A warning from the server. */
interface Notice {
  /** The function in the server's source that raised it. */
  readonly routine?: string;
}

/**
 * Runs in the transaction of every statement. A backend that waits for a lock does not notice that
 * its client has gone, so only the server can end the wait. A startup parameter or `SET` would not
 * pass a transaction pooler.
 *
 * Safety: no timeout may cancel a commit that waits for a synchronous standby, because the server
 * would show it to readers. If an operator cancels it, only a warning says so, which must not be
 * suppressed.
 */
const PRELUDE = "SELECT set_config('lock_timeout', '1s', true), " +
  "set_config('bytea_output', 'hex', true), set_config('client_min_messages', 'warning', true), " +
  `${limitSends("transaction")}, ${PROBE_CLIENT}`;

/** Parsers by type OID. The program may have replaced the driver's, globally or for its pool. */
const PARSERS: Readonly<Record<number, (text: string) => unknown>> = {
  16: (text) => text === "t",
  17: parseBytea,
};
const TYPES = { getTypeParser: (oid: number) => PARSERS[oid] ?? String };

/** Parses PostgreSQL's text form of bytes, which is `\x` and hexadecimal digits. */
export function parseBytea(field: string): Uint8Array {
  return fromHex(field.slice(2));
}

/** Statements that travel with another, in the same round trip. */
export interface Pipeline {
  /**
   * Runs first, in the same transaction. Its first column says whether the connection is direct.
   */
  readonly setup?: string | undefined;
  /** The connection's prepared statements, if it is used again. */
  readonly prepared?: PreparedStatements;
  /**
   * These run in a transaction of their own once the statement has committed, also if the instance
   * has frozen or died by then. Their failure does not fail the statement.
   */
  readonly afterCommit?: readonly FollowUp[] | undefined;
}

/** A statement that runs after a commit. */
export interface FollowUp {
  readonly text: string;
  readonly values: readonly string[];
  /** Receives the fields of each row, as text. */
  onRow?(fields: readonly string[]): void;
  onError(error: Error): void;
}

/** Sends the prelude and a statement in one round trip and one implicit transaction. */
class BoundedQuery extends pg.Query {
  declare binary: boolean;
  declare name: string;
  declare readonly text: string;
  pipeline: Pipeline = {};
  /** The statements that have yet to complete before the main one. Negative after that one. */
  #leadingCount = 0;
  /** Whether an explicit COMMIT has completed. */
  #hasCommitted = false;
  /** The statements after that COMMIT that have yet to complete. */
  #followUps: FollowUp[] = [];
  #isIdle = false;
  #wasWaitCancelled = false;

  /** Replaces the driver's method, which reads fields that a pool of another `pg` version lacks. */
  submit(wire: Wire): void {
    // A pool with `binary: true` sets this, and the driver then corrupts `bytea` values.
    this.binary = false;
    // The text of this warning is translated, and it has no code of its own.
    const onNotice = ({ routine }: Notice) =>
      this.#wasWaitCancelled ||= routine === "SyncRepWaitForLSN";
    wire.on("notice", onNotice);
    wire.prependOnceListener("readyForQuery", ({ status }) => {
      this.#isIdle = status === "I";
      wire.off("notice", onNotice);
    });
    const { setup } = this.pipeline;
    const leading = setup === undefined ? [PRELUDE] : [PRELUDE, setup];
    this.#leadingCount = leading.length;
    wire.stream.cork?.();
    try {
      for (const text of leading) this.#send(wire, text);
      // An open portal keeps its snapshot, also while a frozen instance has sent half of a large
      // value.
      wire.close({ type: "P", name: "" });
      this.name = this.#prepare(wire, this.text);
      super.prepare(wire);
    } finally {
      wire.stream.uncork?.();
    }
  }

  /** The driver would take the first parsed statement of the round trip for this one. */
  hasBeenParsed(): boolean {
    return true;
  }

  /** The driver calls this to execute the bound statement and end the round trip. */
  _getRows(wire: Wire): void {
    wire.execute({});
    const { afterCommit } = this.pipeline;
    if (afterCommit !== undefined) {
      // BEGIN adopts the implicit transaction. Sent any earlier, a failure would leave a
      // transaction open.
      this.#send(wire, "BEGIN");
      this.#send(wire, "COMMIT");
      const { onRow, onError } = afterCommit[0];
      // The prelude's settings have ended with the commit, and rows depend on them.
      const prelude = onRow === undefined ? [] : [{ text: PRELUDE, values: [], onError }];
      this.#followUps = [...prelude, ...afterCommit];
      for (const { text, values } of this.#followUps) this.#send(wire, text, values);
    }
    wire.sync();
  }

  #prepare(wire: Wire, text: string): string {
    const { prepared } = this.pipeline;
    if (prepared?.isDirect) return prepared.nameOf(wire, text);
    wire.parse({ text });
    return "";
  }

  #send(wire: Wire, text: string, values: readonly string[] = []): void {
    wire.bind({ statement: this.#prepare(wire, text), values });
    wire.execute({});
  }

  handleDataRow(message: { readonly fields: readonly string[] }): void {
    const { setup, prepared } = this.pipeline;
    const isOfSetup = setup !== undefined && this.#leadingCount === 1;
    if (isOfSetup && prepared !== undefined) prepared.isDirect = message.fields[0] === "t";
    if (this.#leadingCount === 0) super.handleDataRow(message);
    else if (this.#hasCommitted) this.#followUps[0].onRow?.(message.fields);
  }

  handleCommandComplete(message: { readonly text: string }, wire: Wire): void {
    if (this.#leadingCount-- === 0) super.handleCommandComplete(message, wire);
    if (this.#hasCommitted) this.#followUps.shift();
    this.#hasCommitted ||= message.text === "COMMIT";
  }

  /** Safety: an error after the commit must not report the statement as rejected. */
  handleError(error: Error, wire: Wire): void {
    this.pipeline.prepared?.onError(error);
    if (!this.#hasCommitted) return super.handleError(error, wire);
    this.#followUps[0]?.onError(error);
    this.#finish(wire);
  }

  /**
   * Safety: in a transaction that the application left open, a write could still be rolled back.
   */
  handleReadyForQuery(wire: Wire): void {
    if (this.#isIdle) return this.#finish(wire);
    super.handleError(new Error("the pool returned a connection with an open transaction"), wire);
  }

  /**
   * Safety: after a cancelled wait for the standby, the server reports success with only a warning.
   */
  #finish(wire: Wire): void {
    if (!this.#wasWaitCancelled) return super.handleReadyForQuery(wire);
    super.handleError(new Error("a commit's wait for the synchronous standby was cancelled"), wire);
  }
}

/** Runs one statement, whose waits for locks the server limits. */
export function runStatement(
  client: Pick<Client, "query">,
  text: string,
  values: readonly unknown[] = [],
  pipeline: Pipeline = {},
): Promise<readonly Row[]> {
  return new Promise((resolve, reject) => {
    const callback = (error: Error | null, result: { rows: readonly Row[] }) =>
      error ? reject(error) : resolve(result.rows);
    const query = Reflect.construct(BoundedQuery, [{ text, values, callback, types: TYPES }]);
    client.query(Object.assign(query, { pipeline }));
  });
}

/**
 * Adds a fixed IP address, the verification of the server on Deno, and `channel_binding=require`.
 */
class StrictClient extends pg.Client {
  declare readonly connection: Wire;
  /**
   * Whether the server must still prove that it knows the password and terminates the TLS session.
   */
  #awaitsBinding: boolean;

  constructor({ channelBinding, ip, ...settings }: ClientSettings) {
    const { host, ssl } = settings;
    const enableChannelBinding = ssl !== false && channelBinding !== "disable" && !isOnWorkers();
    super({ ...settings, enableChannelBinding });
    this.#awaitsBinding = channelBinding === "require";
    if (this.#awaitsBinding && !enableChannelBinding) {
      throw bindingError(
        isOnWorkers() ? "Cloudflare Workers cannot do it" : "the connection has no TLS",
      );
    }
    const { connection } = this;
    if (ip !== undefined) {
      const { stream } = connection;
      const connect = stream.connect.bind(stream);
      Object.assign(stream, { connect: (port: number) => connect(port, ip) });
    }
    if (DENO === null || ssl === false || !ssl.rejectUnauthorized) return;
    connection.prependListener("sslconnect", () => holdUntilVerified(connection.stream, host, ssl));
  }

  _handleAuthCleartextPassword(message: unknown): void {
    if (this.#mayProceed(false)) super._handleAuthCleartextPassword(message);
  }

  _handleAuthMD5Password(message: unknown): void {
    if (this.#mayProceed(false)) super._handleAuthMD5Password(message);
  }

  _handleAuthSASL(message: { readonly mechanisms: readonly string[] }): void {
    const offersBinding = message.mechanisms.includes("SCRAM-SHA-256-PLUS");
    if (this.#mayProceed(offersBinding)) super._handleAuthSASL(message);
  }

  /** The driver fails the connection if the server's proof is wrong. */
  _handleAuthSASLFinal(message: unknown): void {
    super._handleAuthSASLFinal(message);
    this.#awaitsBinding = false;
  }

  _handleReadyForQuery(message: unknown): void {
    if (this.#mayProceed(false)) super._handleReadyForQuery(message);
  }

  #mayProceed(offersBinding: boolean): boolean {
    if (offersBinding || !this.#awaitsBinding) return true;
    this.connection.emit("error", bindingError("the server does not offer SCRAM-SHA-256-PLUS"));
    return false;
  }
}

function bindingError(reason: string): DatabaseRejectedError {
  return new DatabaseRejectedError(`channel_binding=require is set, but ${reason}`);
}

/** Creates a client that is not connected yet. */
export function newClient(settings: ClientSettings): Client {
  return new StrictClient(settings) as unknown as Client;
}
