import type { Remote } from "../../base/remote.ts";
import { remoteOfSocket, type Socket } from "./socket.ts";

/** Running totals of bytes. */
export interface Traffic {
  received: number;
  sent: number;
}

/** A socket that adds what it reads and writes to the totals. */
export class CountedSocket implements Socket {
  readonly isSecure: boolean;
  readonly remote: Remote;
  readonly #socket: Socket;
  readonly #traffic: Traffic;

  constructor(socket: Socket, traffic: Traffic) {
    this.isSecure = socket.isSecure === true;
    this.remote = remoteOfSocket(socket);
    this.#socket = socket;
    this.#traffic = traffic;
  }

  read(buffer: Uint8Array): Promise<number | null> {
    return this.#socket.read(buffer).then((length) => {
      this.#traffic.received += length ?? 0;
      return length;
    });
  }

  write(bytes: Uint8Array): Promise<number> {
    return this.#socket.write(bytes).then((length) => {
      this.#traffic.sent += length;
      return length;
    });
  }

  closeWrite(): Promise<void> {
    return this.#socket.closeWrite();
  }

  close(): void {
    this.#socket.close();
  }
}
