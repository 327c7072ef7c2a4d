import { type ByteReader, MalformedBytesError } from "../../base/byte_reader.ts";
import type { MemberId } from "../../base/ids.ts";
import { type Prng, randomBytes } from "../../base/prng.ts";
import { beginFrame, type Checksum, endFrame, type Frame, FrameKind, openFrame } from "./frame.ts";
import { decodeHello, encodeHello, type Hello, type Identity, NONCE_BYTES } from "./hello.ts";
import { ByteWriter } from "../../base/byte_writer.ts";
import { concatBytes, equalBytes } from "../../base/bytes.ts";
import { STORAGE_ID_BYTES, type StorageIdentity } from "../../base/storage_identity.ts";

/** Limits on the size and number of buffered frames from a peer that is not authenticated yet. */
const FRAME_BYTES_MAX = 1_024;
const FRAMES_MAX = 4;

/** What a handshake needs from the local member. */
export interface HandshakeContext {
  readonly identity: Identity;
  readonly proofs: Proofs;
  readonly prng: Prng;
  readonly checksum: Checksum;
}

/** One end of a connection's handshake: an exchange of hellos, then of proofs. */
export class Handshake {
  readonly #context: HandshakeContext;
  readonly #send: (frame: Uint8Array) => void;
  readonly #isDialler: boolean;
  readonly #nonce: Uint8Array;
  /** Frames received and not yet consumed. */
  readonly #frames: Uint8Array[] = [];
  #onChange: (() => void) | null = null;
  #hasEnded = false;
  #sentHello: Uint8Array | null = null;
  #receivedHello: Uint8Array | null = null;

  /** @param dialled The member that was dialled, or null at the accepting end. */
  constructor(
    context: HandshakeContext,
    dialled: MemberId | null,
    send: (frame: Uint8Array) => void,
  ) {
    this.#context = context;
    this.#nonce = randomBytes(context.prng, NONCE_BYTES);
    this.#send = send;
    this.#isDialler = dialled !== null;
    if (dialled !== null) this.#sendHello(dialled);
  }

  /**
   * Buffers a frame from the peer.
   * @throws {MalformedBytesError} if it exceeds the handshake's
   * limits.
   */
  onFrame(frame: Uint8Array): void {
    if (frame.length > FRAME_BYTES_MAX || this.#frames.length === FRAMES_MAX) {
      throw new MalformedBytesError("Unexpected frame before the handshake completed");
    }
    this.#frames.push(frame);
    this.#onChange?.();
  }

  /** Ends pending waits. Call when the connection has closed. */
  end(): void {
    this.#hasEnded = true;
    this.#onChange?.();
  }

  /** Waits for the peer's hello. Returns null if the connection closes. */
  async receiveHello(): Promise<Hello | null> {
    this.#receivedHello = await this.#next();
    if (this.#receivedHello === null) return null;
    const { version, body } = this.#open(this.#receivedHello, FrameKind.Hello);
    return decodeHello(version, body);
  }

  /**
   * Waits for the peer's proof and verifies it. The accepting end first sends its hello and proof.
   * @returns false if the connection closes.
   * @throws {MalformedBytesError} if the proof is invalid.
   */
  async receiveProof(hello: Hello): Promise<boolean> {
    if (!this.#isDialler) {
      this.#sendHello(hello.from);
      this.#send(await this.prove());
    }
    const proof = await this.#next();
    if (proof === null) return false;
    const { body } = this.#open(proof, FrameKind.Proof);
    const end = this.#isDialler ? "acceptor" : "dialler";
    await this.#context.proofs.check(body, end, hello, this.#hellos());
    return !this.#hasEnded;
  }

  /** Creates this end's proof frame. */
  prove(): Promise<Uint8Array> {
    return this.#context.proofs.prove(this.#isDialler ? "dialler" : "acceptor", this.#hellos());
  }

  #sendHello(to: MemberId): void {
    this.#sentHello = encodeHello(this.#context.identity, to, this.#nonce).slice();
    this.#send(this.#sentHello);
  }

  #hellos(): Hellos {
    const [sent, received] = [this.#sentHello as Uint8Array, this.#receivedHello as Uint8Array];
    return this.#isDialler
      ? { dialler: sent, acceptor: received }
      : { dialler: received, acceptor: sent };
  }

  #open(bytes: Uint8Array, kind: number): Frame {
    const frame = openFrame(bytes, this.#context.checksum);
    if (frame.kind === kind) return frame;
    throw new MalformedBytesError(`Unexpected frame kind ${frame.kind} during the handshake`);
  }

  async #next(): Promise<Uint8Array | null> {
    while (this.#frames.length === 0 && !this.#hasEnded) {
      await new Promise<void>((resolve) => this.#onChange = resolve);
    }
    return this.#hasEnded ? null : this.#frames.shift() as Uint8Array;
  }
}

/** Prefixed to the signed bytes, so that the signature is invalid for any other purpose. */
const CONTEXT = "kvorum/peer/2/";
/** The PKCS #8 prefix that makes a raw 32-byte Ed25519 key importable (RFC 8410 §7). */
const PKCS8_HEAD = Uint8Array.of(48, 46, 2, 1, 0, 48, 5, 6, 3, 43, 101, 112, 4, 34, 4, 32);

/** Which end signs. It is part of the signed bytes, so a proof cannot be reflected. */
export type End = "dialler" | "acceptor";

/**
 * The two hello frames as sent. Their nonces make each pair unique, so a proof cannot be replayed.
 */
export interface Hellos {
  readonly dialler: Uint8Array;
  readonly acceptor: Uint8Array;
}

function signed(end: End, { dialler, acceptor }: Hellos): Uint8Array<ArrayBuffer> {
  const context = new TextEncoder().encode(CONTEXT + end);
  return new Uint8Array(concatBytes([context, dialler, acceptor]));
}

/** Creates and verifies proofs of storage identity. */
export interface Proofs {
  /** Creates this member's proof frame for one connection. */
  prove(end: End, hellos: Hellos): Promise<Uint8Array>;
  /**
   * Verifies the proof of the peer that sent `hello`.
   * @throws {MalformedBytesError} if it is
   * invalid.
   */
  check(proof: ByteReader, end: End, hello: Hello, hellos: Hellos): Promise<void>;
}

/** The Web Crypto operations that proofs use. */
export type Signing = Pick<SubtleCrypto, "digest" | "importKey" | "sign" | "verify">;

/** Proofs signed with the storage's Ed25519 key. */
export class KeyProofs implements Proofs {
  readonly #privateKey: Uint8Array;
  readonly #signing: Signing;
  #key: Promise<CryptoKey> | null = null;

  /** @param signing Web Crypto, or a deterministic substitute in simulations. */
  constructor({ privateKey }: StorageIdentity, signing: Signing = crypto.subtle) {
    this.#privateKey = privateKey;
    this.#signing = signing;
  }

  async prove(end: End, hellos: Hellos): Promise<Uint8Array> {
    const pkcs8 = new Uint8Array(concatBytes([PKCS8_HEAD, this.#privateKey]));
    this.#key ??= this.#signing.importKey("pkcs8", pkcs8, "Ed25519", false, ["sign"]);
    const signature = await this.#signing.sign("Ed25519", await this.#key, signed(end, hellos));
    const writer = new ByteWriter(128);
    beginFrame(writer, FrameKind.Proof);
    writer.raw(new Uint8Array(signature));
    return endFrame(writer);
  }

  async check(
    proof: ByteReader,
    end: End,
    hello: Hello,
    hellos: Hellos,
  ): Promise<void> {
    const signature = new Uint8Array(proof.raw(proof.remaining));
    const signing = this.#signing;
    const publicKey = new Uint8Array(hello.publicKey);
    const hash = new Uint8Array(await signing.digest("SHA-256", publicKey));
    const isSigned = equalBytes(hash.subarray(0, STORAGE_ID_BYTES), hello.instanceId) &&
      await signing.importKey("raw", publicKey, "Ed25519", false, ["verify"])
        .then((key) => signing.verify("Ed25519", key, signature, signed(end, hellos)))
        .catch((cause) => {
          // The public key is not on the curve, or the runtime lacks Ed25519.
          throw new MalformedBytesError(`Cannot authenticate the peer: ${cause}`, { cause });
        });
    if (!isSigned) throw new MalformedBytesError("Cannot authenticate the peer: invalid proof");
  }
}
