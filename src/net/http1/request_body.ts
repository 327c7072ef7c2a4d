import type { Input } from "./input.ts";
import { BadRequestError, CHUNKED } from "./request_head.ts";

/** The limit on a chunk's size line, including its extensions, which are ignored. */
const CHUNK_LINE_BYTES_MAX = 1_024;
/** The limit on trailer fields, which are ignored too. */
const TRAILERS_MAX = 64;

/** Receives a body's progress. */
export interface BodyListener {
  /** Called when the handler starts reading a body that has not fully arrived. */
  onWanted(): void;
  /** Called when the whole body has been read. */
  onOver(): void;
}

/** Reads the body of one request. */
export class RequestBody {
  readonly #input: Input;
  readonly #listener: BodyListener;
  readonly #isChunked: boolean;
  /** Whether the CRLF after the current chunk is still to be read. */
  #owesLineEnd = false;
  /** The known remaining bytes: of the body, or of the current chunk. */
  leftBytes: number;
  /** The bytes read so far. */
  takenBytes = 0;
  /** Whether reading has started. */
  isBegun = false;
  /** Whether the whole body has been read. */
  isOver = false;

  /** @param contentBytes Its length, or {@linkcode CHUNKED}. */
  constructor(input: Input, contentBytes: number, listener: BodyListener) {
    this.#input = input;
    this.#listener = listener;
    this.#isChunked = contentBytes === CHUNKED;
    this.leftBytes = this.#isChunked ? 0 : contentBytes;
    if (contentBytes === 0) this.#end();
  }

  #end(): void {
    this.isOver = true;
    this.#listener.onOver();
  }

  /** Returns the whole body if it is already buffered, otherwise null. */
  takeWhole(): Uint8Array<ArrayBuffer> | null {
    if (this.#isChunked || this.isBegun || this.leftBytes > this.#input.available) return null;
    const whole = this.#input.take(this.leftBytes);
    this.isBegun = true;
    if (!this.isOver) this.#end();
    return whole;
  }

  /**
   * The next part, or null at the end.
   * @throws {BadRequestError} if the framing is invalid
   * @throws {DOMException} if the client disconnects
   */
  async next(): Promise<Uint8Array<ArrayBuffer> | null> {
    if (!this.isBegun && !this.isOver) this.#listener.onWanted();
    this.isBegun = true;
    if (this.#isChunked && !this.isOver && this.leftBytes === 0) await this.#beginChunk();
    if (this.isOver) return null;
    if (this.#input.available === 0 && !await this.#input.fill()) throw disconnected();
    const part = this.#input.take(this.leftBytes);
    this.leftBytes -= part.length;
    this.takenBytes += part.length;
    if (this.leftBytes === 0) {
      if (this.#isChunked) this.#owesLineEnd = true;
      else this.#end();
    }
    return part;
  }

  async #beginChunk(): Promise<void> {
    if (this.#owesLineEnd && await this.#line() !== "") throw malformed();
    this.#owesLineEnd = false;
    const [, digits] = /^([0-9a-f]{1,8})[ \t]*(?:;.*)?$/i.exec(await this.#line()) ?? [];
    if (digits === undefined) throw malformed();
    this.leftBytes = parseInt(digits, 16);
    if (this.leftBytes > 0) return;
    for (let i = 0; await this.#line() !== ""; i++) if (i === TRAILERS_MAX) throw malformed();
    this.#end();
  }

  async #line(): Promise<string> {
    const line = await this.#input.takeLine(CHUNK_LINE_BYTES_MAX);
    if (line === null) throw disconnected();
    return line;
  }
}

function malformed(): BadRequestError {
  return new BadRequestError(400, "malformed chunk");
}

/** The error for a request whose client has disconnected. */
export function disconnected(): DOMException {
  return new DOMException("the client disconnected", "AbortError");
}
