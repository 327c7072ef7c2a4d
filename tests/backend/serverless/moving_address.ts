import { type AddressInfo, connect, createServer, type Socket } from "node:net";

/** Stands in for a host name: moving it affects new connections only. */
export class MovingAddress implements AsyncDisposable {
  /** The local port that new connections reach, or null while they get no response. */
  target: number | null;
  /** How many connections were accepted. */
  acceptedCount = 0;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer((client) => this.#accept(client));

  private constructor(target: number) {
    this.target = target;
  }

  static async open(target: number, ip = "127.0.0.1", port = 0): Promise<MovingAddress> {
    const address = new MovingAddress(target);
    await new Promise<void>((resolve) => address.#server.listen(port, ip, resolve));
    return address;
  }

  get url(): string {
    return `postgres://kvorum@127.0.0.1:${(this.#server.address() as AddressInfo).port}/postgres`;
  }

  /** Makes the existing connections drop all data, like a host that has vanished. */
  silence(): void {
    for (const socket of this.#sockets) socket.unpipe();
  }

  /** Makes the existing connections take no more responses, like a frozen client. */
  stopReading(): void {
    for (const socket of this.#sockets) if (socket.remotePort === this.target) socket.unpipe();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #accept(client: Socket): void {
    this.acceptedCount++;
    const server = this.target === null ? null : connect(this.target, "127.0.0.1");
    const pair = server === null ? [client] : [client, server];
    for (const socket of pair) {
      this.#sockets.add(socket.setNoDelay(true));
      socket.on("error", () => pair.forEach((each) => each.destroy()));
    }
    if (server !== null) client.pipe(server).pipe(client);
  }
}
