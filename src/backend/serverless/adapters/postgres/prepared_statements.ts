import { SqlState, sqlStateOf } from "./classify_error.ts";

/**
 * A statement is prepared again after this many uses. The server keeps a plan until the next
 * ANALYZE, and one that was made for a small table would scan a large one.
 */
const USES_MAX = 500;

/** The protocol messages that prepare a statement. */
export interface Parser {
  parse(message: { readonly name?: string; readonly text: string }): void;
  close(message: { readonly type: "P" | "S"; readonly name: string }): void;
}

/**
 * The prepared statements of one connection. Parsing and planning take three quarters of the
 * server's time for a read or an append. A pooler may run the next call in another session, so only
 * a connection that is known to be direct prepares anything.
 */
export class PreparedStatements {
  /** Set once the server has shown that the connection has a session of its own. */
  isDirect = false;
  /**
   * Safety: unique, so that no name can mean another connection's statement, whatever lies between.
   */
  readonly #prefix = `kvorum_${crypto.randomUUID().slice(-12)}_`;
  /** The adapter has a fixed set of texts, which bounds this. */
  readonly #names = new Map<string, string>();
  /** How often each name that the server knows has been used. */
  readonly #useCounts = new Map<string, number>();

  /** Sends the text unless the server has it, and returns the name to bind. */
  nameOf(wire: Parser, text: string): string {
    const name = this.#names.get(text) ?? this.#prefix + this.#names.size;
    const useCount = this.#useCounts.get(name) ?? 0;
    this.#useCounts.set(name, (useCount + 1) % USES_MAX);
    if (useCount > 0) return name;
    // Closing an unknown name is no error, but parsing under a known one is.
    wire.close({ type: "S", name });
    wire.parse({ name, text });
    this.#names.set(text, name);
    return name;
  }

  /** After an error the server skips the rest of the round trip, with any text in it. */
  onError(error: Error): void {
    this.#useCounts.clear();
    // A proxy has changed or reset the session after all.
    if (sqlStateOf(error) === SqlState.UnknownStatement) this.isDirect = false;
  }
}
