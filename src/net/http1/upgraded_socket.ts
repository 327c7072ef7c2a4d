import { closeQuietly, type Socket } from "../sockets/socket.ts";

/** The bytes that the HTTP server has read past a request. */
export interface ReadAhead {
  /** Moves some into `buffer`. Returns their number, 0 if none is left, or null at the end. */
  readAhead(buffer: Uint8Array): Promise<number | null>;
}

/**
 * A socket that has passed from HTTP to another protocol. Once it has replayed the bytes that were
 * read ahead, it keeps no part of the HTTP connection in memory.
 */
export class UpgradedSocket implements Socket {
  readonly #socket: Socket;
  #input: ReadAhead | null;
  #onClose: (() => void) | null = null;
  /** Resolves when `close` is called. */
  readonly closed: Promise<void> = new Promise((resolve) => this.#onClose = resolve);

  constructor(socket: Socket, input: ReadAhead) {
    this.#socket = socket;
    this.#input = input;
  }

  read(buffer: Uint8Array): Promise<number | null> {
    if (this.#input === null) return this.#socket.read(buffer);
    return this.#input.readAhead(buffer).then((length) => {
      if (length !== 0) return length;
      this.#input = null;
      return this.#socket.read(buffer);
    });
  }

  write(bytes: Uint8Array): Promise<number> {
    return this.#socket.write(bytes);
  }

  closeWrite(): Promise<void> {
    return this.#socket.closeWrite();
  }

  close(): void {
    if (this.#onClose === null) return;
    closeQuietly(this.#socket);
    this.#onClose();
    this.#onClose = null;
  }
}
