import { concatBytes } from "../../../src/base/bytes.ts";
import { encodeHello, type Identity, NONCE_BYTES } from "../../../src/net/peer/hello.ts";
import { KeyProofs } from "../../../src/net/peer/handshake.ts";
import { PEER_PATH } from "../../../src/net/peer/hello.ts";
import { identityOf } from "./test_node.ts";

/** A minimal WebSocket client over TCP, which can violate the protocol. */
export class RawPeer {
  readonly #connection: Deno.TcpConn;
  #received: Uint8Array = new Uint8Array();

  private constructor(connection: Deno.TcpConn) {
    this.#connection = connection;
  }

  /** Connects and completes the WebSocket upgrade. */
  static async connect(port: number): Promise<RawPeer> {
    const connection = await Deno.connect({ hostname: "127.0.0.1", port });
    const peer = new RawPeer(connection);
    const request =
      `GET ${PEER_PATH} HTTP/1.1\r\nHost: 127.0.0.1:${port}\r\nUpgrade: websocket\r\n` +
      "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n" +
      "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
    await peer.write(new TextEncoder().encode(request));
    await connection.read(new Uint8Array(1_024));
    return peer;
  }

  /** Writes raw bytes. */
  async write(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length;) at += await this.#connection.write(bytes.subarray(at));
  }

  /** Sends a WebSocket frame (RFC 6455 §5.2) with a mask of zeros. */
  async sendFrame(opcode: number, payload: Uint8Array): Promise<void> {
    const header = new Uint8Array(14);
    header[0] = 0x80 | opcode;
    header[1] = 0x80 | 127;
    new DataView(header.buffer).setBigUint64(2, BigInt(payload.length));
    await this.write(header);
    await this.write(payload);
  }

  /**
   * Reads the next frame.
   * @throws {Error} if the other end has closed.
   */
  async readFrame(): Promise<Uint8Array> {
    const { opcode, payload } = await this.#readFrame();
    if (opcode === 2) return payload;
    throw new Error(`The other end has closed: ${new TextDecoder().decode(payload.subarray(2))}`);
  }

  async #readFrame(): Promise<{ opcode: number; payload: Uint8Array }> {
    const header = await this.#take(2);
    let length = header[1];
    if (length === 126) length = new DataView((await this.#take(2)).buffer).getUint16(0);
    else if (length === 127) {
      length = Number(new DataView((await this.#take(8)).buffer).getBigUint64(0));
    }
    return { opcode: header[0] & 15, payload: await this.#take(length) };
  }

  async #take(count: number): Promise<Uint8Array> {
    const buffer = new Uint8Array(65_536);
    while (this.#received.length < count) {
      const n = await this.#read(buffer);
      if (n === null) throw new Error("The other end has broken off");
      this.#received = concatBytes([this.#received, buffer.subarray(0, n)]);
    }
    const taken = this.#received.slice(0, count);
    this.#received = this.#received.subarray(count);
    return taken;
  }

  /** Performs the handshake as a member. */
  async handshake(from: bigint, to: bigint, identity: Identity = identityOf(from)): Promise<void> {
    const nonce = crypto.getRandomValues(new Uint8Array(NONCE_BYTES));
    const dialler = encodeHello(identity, to, nonce).slice();
    await this.sendFrame(2, dialler);
    const acceptor = await this.readFrame();
    await this.readFrame(); // The acceptor's proof, which is not verified.
    const proof = await new KeyProofs(identity.storageIdentity).prove("dialler", {
      dialler,
      acceptor,
    });
    await this.sendFrame(2, proof);
    await this.readFrame(); // The ping that confirms admission.
  }

  /** Reads until the other end closes. */
  async readToEnd(): Promise<Uint8Array> {
    const parts: Uint8Array[] = [];
    const buffer = new Uint8Array(65_536);
    for (let n = await this.#read(buffer); n !== null; n = await this.#read(buffer)) {
      parts.push(buffer.slice(0, n));
    }
    return new Uint8Array(await new Blob(parts as Uint8Array<ArrayBuffer>[]).arrayBuffer());
  }

  /** Treats a reset connection as ended. */
  #read(buffer: Uint8Array): Promise<number | null> {
    return this.#connection.read(buffer).catch(() => null);
  }

  /** Closes the TCP connection without a close frame. */
  close(): void {
    this.#connection.close();
  }
}
