import { encodeRequest, isClosed, ResponseReader, writeAll } from "./pipelined_connection.ts";

/** The fields of a watch response line that the comparison uses. */
export interface WatchLine {
  readonly result?: {
    readonly header?: { readonly revision?: string };
    readonly watch_id?: string;
    readonly created?: boolean;
    readonly canceled?: boolean;
    readonly compact_revision?: string;
    readonly events?: readonly WatchEvent[];
  };
  readonly error?: unknown;
}

/** An event of a watch stream. */
export interface WatchEvent {
  readonly type?: string;
  readonly kv: { readonly key: string; readonly value?: string; readonly mod_revision: string };
}

/** The timeout for an expected line. */
const LINE_MS_MAX = 20_000;

/** A watch stream that is read in the background, keeping its lines in order. */
export class WatchSession {
  readonly lines: WatchLine[] = [];
  readonly #connection: Deno.TcpConn;
  readonly #reading: Promise<void>;
  #ended = false;
  #isLate = false;
  #onLine: (() => void) | null = null;

  private constructor(connection: Deno.TcpConn) {
    this.#connection = connection;
    this.#reading = this.#read(new ResponseReader(connection));
  }

  /** Whether an expected line failed to arrive in time. */
  get isLate(): boolean {
    return this.#isLate;
  }

  /** Opens a stream, sending the whole request body at once. */
  static async open(url: string, body: string): Promise<WatchSession> {
    const { hostname, port } = new URL(url);
    const connection = await Deno.connect({ hostname, port: Number(port) });
    await writeAll(connection, encodeRequest({ method: "POST", path: "/v3/watch", body }));
    return new WatchSession(connection);
  }

  async #read(reader: ResponseReader): Promise<void> {
    try {
      await reader.head();
      let text = "";
      for (let chunk = await reader.chunk(); chunk !== null; chunk = await reader.chunk()) {
        const lines = (text + chunk).split("\n");
        text = lines.pop() ?? "";
        for (const line of lines) this.lines.push(JSON.parse(line));
        this.#onLine?.();
      }
    } catch (error) {
      if (!isClosed(error)) throw error;
    }
    this.#ended = true;
    this.#onLine?.();
  }

  /** Waits until `holds` is true of the lines. On timeout, marks the stream as late. */
  async expect(holds: (lines: readonly WatchLine[]) => boolean): Promise<void> {
    const timer = setTimeout(() => {
      this.#isLate = true;
      this.#onLine?.();
    }, LINE_MS_MAX);
    while (!holds(this.lines) && !this.#isLate && !this.#ended) {
      await new Promise<void>((resolve) => this.#onLine = resolve);
    }
    clearTimeout(timer);
    this.#isLate ||= !holds(this.lines);
  }

  /** Closes the stream. */
  async close(): Promise<void> {
    this.#connection.close();
    await this.#reading;
  }
}
