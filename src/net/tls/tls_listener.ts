/**
 * TLS for the server and the CLI: listeners (here), outbound connections, certificate files and
 * generated certificates. It uses `node:tls` on every runtime, because Deno's own TLS API can
 * neither request client certificates nor replace its certificate while it runs.
 *
 * The runtime performs the handshake, and `trust.ts` decides whether to accept the peer.
 */
import { constants } from "node:crypto";
import { createServer, type Server, type Socket as NetSocket } from "node:net";
import process from "node:process";
import { createSecureContext, type SecureContext, TLSSocket } from "node:tls";
import { messageOf } from "../../base/error_message.ts";
import { reasonOf } from "../../base/command_error.ts";
import type { TlsFiles } from "./settings.ts";
import type { ConnectionCount } from "../sockets/connection_limit.ts";
import { bind, SOCKET_OPTIONS } from "../sockets/node_network.ts";
import { KEEP_ALIVE_MS, NodeSocket } from "../sockets/node_socket.ts";
import { type Listener, type Socket, writeAll } from "../sockets/socket.ts";
import { HAS_DENO_LIMITS } from "../x509/deno_limits.ts";
import { sourceProblem } from "../x509/host_names.ts";
import { CertificateError } from "../x509/verify_chain.ts";
import { checkCipherSuite, cipherOptions } from "./cipher_suites.ts";
import { HandshakeQueue } from "./handshake_queue.ts";
import { readServerSecrets, type TlsSecrets } from "./tls_files.ts";
import { explainHandshakeFailure, verifyPeer } from "./trust.ts";

/** As long as a plain connection has: a client that opens thousands at once is slow on each. */
const HANDSHAKE_TIMEOUT_MS = 30_000;
/** The interval at which the certificate files are checked for changes. */
export const RELOAD_MS = 5_000;
/** The first byte of a TLS connection: a handshake record. Ref: RFC 8446 §5.1. */
const HANDSHAKE_RECORD = 22;

/** Receives a listener's connections and failures. */
export interface TlsHandlers {
  /**
   * Counts connections from before their handshake.
   *
   * @default {they are not counted}
   */
  readonly count?: ConnectionCount;
  /** Holds the connections that are still in their handshake, so that the port can close them. */
  readonly silent?: Map<object, Pick<Socket, "close">>;
  /** Called when a connection cannot be accepted. */
  readonly onFailure?: (error: Error) => void;
  onConnection(socket: NodeSocket): void;
  /** Called when a handshake fails or a certificate is rejected. */
  onRejected(address: string, reason: string): void;
  /** Called with null when changed files were loaded, and with an error if they are unusable. */
  onReload(error: Error | null): void;
}

/** Where a listener listens, and what it accepts. */
export interface TlsAddress {
  readonly hostname: string;
  readonly port: number;
  /** ALPN protocols, the preferred first. */
  readonly protocols: readonly string[];
  /** Whether to accept plain connections too, recognized by their first byte. */
  readonly takesPlain: boolean;
  /**
   * The time allowed for the first bytes, and again for the handshake once it has its turn.
   *
   * @default {30_000}
   */
  readonly handshakeMs?: number;
}

/** Accepts TLS connections, verifies client certificates and reloads its own. */
export class TlsListener implements Listener {
  readonly #server: Server;
  readonly #address: TlsAddress;
  readonly #files: TlsFiles;
  readonly #handlers: TlsHandlers;
  readonly #queue = new HandshakeQueue();
  #reloadTimer: ReturnType<typeof setInterval> | undefined;
  /** The last reload error, so that each is reported once. */
  #reloadError = "";
  #secrets: TlsSecrets;
  #context: SecureContext;

  private constructor(address: TlsAddress, files: TlsFiles, handlers: TlsHandlers) {
    this.#address = address;
    this.#files = files;
    this.#handlers = handlers;
    this.#secrets = readServerSecrets(files);
    this.#context = contextOf(this.#secrets, files);
    this.#server = createServer(SOCKET_OPTIONS, (socket) => this.#accept(socket));
  }

  /** @throws {CommandError} for unusable files, or the system's error if it cannot bind */
  static async listen(
    address: TlsAddress,
    files: TlsFiles,
    handlers: TlsHandlers,
  ): Promise<TlsListener> {
    const listener = new TlsListener(address, files, handlers);
    await bind(listener.#server, address);
    if (handlers.onFailure !== undefined) listener.#server.on("error", handlers.onFailure);
    listener.#reloadTimer = setInterval(() => listener.reload(), RELOAD_MS);
    return listener;
  }

  #accept(tcp: NetSocket): void {
    const { count, silent, onRejected } = this.#handlers;
    if (count?.enter() === false) return void tcp.destroy();
    const { handshakeMs = HANDSHAKE_TIMEOUT_MS } = this.#address;
    const handshake = new Handshake(tcp, handshakeMs, onRejected);
    silent?.set(handshake, handshake);
    tcp.once("close", () => {
      silent?.delete(handshake);
      count?.leave();
    });
    // Deno's TLS socket does not pass this on to the TCP socket below it.
    tcp.setKeepAlive(true, KEEP_ALIVE_MS);
    // A TLS socket would process the client's first message as it arrives, outside the queue.
    tcp.once("readable", () => {
      const first: Uint8Array | null = tcp.read();
      if (first === null) return handshake.close();
      tcp.unshift(first);
      const isPlain = this.#address.takesPlain && first[0] !== HANDSHAKE_RECORD;
      if (isPlain) return this.#handOver(handshake, "");
      handshake.stopTimer();
      this.#queue.start(() => this.#startTls(handshake));
    });
  }

  /**
   * Why not `tls.Server`: it applies the runtime's own verdict on the chain, which differs between
   * runtimes and from etcd's. On a bare `TLSSocket`, `rejectUnauthorized` only makes a client
   * certificate mandatory, except in Bun. There a missing one is rejected after the handshake.
   */
  #startTls(handshake: Handshake): void {
    if (handshake.socket.destroyed) return;
    handshake.startTimer();
    const { requiresClientCert } = this.#files;
    const socket = new TLSSocket(handshake.socket, {
      isServer: true,
      secureContext: this.#context,
      requestCert: requiresClientCert,
      rejectUnauthorized: requiresClientCert && !this.#explainsRejections && !process.versions.bun,
      ALPNProtocols: [...this.#address.protocols],
    });
    // TLS 1.2 renegotiation would repeat the costly handshake at the client's will. Deno has none.
    if (!HAS_DENO_LIMITS) socket.disableRenegotiation();
    handshake.follow(socket);
    // Node.js reports a TLS error after the handshake of such a socket only under this name.
    socket.on("_tlsError", (error: Error) => socket.destroy(error));
    // The first turn after the event lets the runtime finish its side of the handshake.
    const verify = () => this.#verify(handshake, socket);
    socket.once("secure", () => setImmediate(() => this.#queue.finish(verify)));
  }

  /** A port without HTTP/2 serves peers, which log the reason that they are sent. */
  get #explainsRejections(): boolean {
    return !this.#address.protocols.includes("h2");
  }

  async #verify(handshake: Handshake, socket: TLSSocket): Promise<void> {
    if (socket.destroyed) return;
    let name: string;
    try {
      checkCipherSuite(socket, this.#files.cipherSuites);
      name = this.#files.requiresClientCert ? await this.#authenticate(socket) : "";
    } catch (error) {
      const reason = reasonOf(error);
      handshake.report(reason);
      if (this.#explainsRejections) await sendRejection(new NodeSocket(socket), reason);
      return handshake.close();
    }
    this.#handOver(handshake, name);
  }

  #handOver(handshake: Handshake, certificateName: string): void {
    if (!handshake.complete()) return;
    this.#handlers.silent?.delete(handshake);
    this.#handlers.onConnection(new NodeSocket(handshake.socket, certificateName));
  }

  /**
   * @returns the user that the client's certificate names, or "".
   * @throws {CertificateError}
   */
  async #authenticate(socket: TLSSocket): Promise<string> {
    const { rules, namesUsers } = this.#files;
    const [leaf] = verifyPeer(socket, { ca: this.#secrets.ca, rules }, "clientAuth");
    const address = socket.remoteAddress ?? "";
    const problem = rules.checksAddress ? await sourceProblem(leaf, address) : null;
    if (problem !== null) throw new CertificateError(problem);
    return namesUsers ? leaf.commonName : "";
  }

  /** Reads the files again. Changes apply to new connections. */
  reload(): void {
    try {
      const secrets = readServerSecrets(this.#files);
      const { cert, key, ca } = this.#secrets;
      if (secrets.cert === cert && secrets.key === key && secrets.ca === ca) return;
      this.#context = contextOf(secrets, this.#files);
      this.#secrets = secrets;
      this.#reloadError = "";
      this.#handlers.onReload(null);
    } catch (error) {
      // The previous pair stays in use: a certificate and its key are not replaced atomically.
      if (messageOf(error) === this.#reloadError) return;
      this.#reloadError = messageOf(error);
      this.#handlers.onReload(error as Error);
    }
  }

  close(): Promise<void> {
    clearInterval(this.#reloadTimer);
    this.#server.close();
    return Promise.resolve();
  }
}

/** An accepted connection until it is handed over or closed. It reports at most one failure. */
class Handshake {
  /** The TCP socket, and later the TLS socket around it. */
  socket: NetSocket;
  readonly #tcp: NetSocket;
  /** Read at the start, because a closed socket no longer knows it. */
  readonly #address: string;
  readonly #onRejected: TlsHandlers["onRejected"];
  readonly #timeoutMs: number;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #state: "pending" | "failed" | "complete" = "pending";

  constructor(tcp: NetSocket, timeoutMs: number, onRejected: TlsHandlers["onRejected"]) {
    const { remoteAddress, remotePort } = tcp;
    this.socket = this.#tcp = tcp;
    this.#address = remoteAddress === undefined ? "unknown" : `${remoteAddress}:${remotePort}`;
    this.#onRejected = onRejected;
    this.#timeoutMs = timeoutMs;
    this.startTimer();
    tcp.on("error", (error) => this.#fail(error.message));
    tcp.once("close", () => clearTimeout(this.#timer));
  }

  /** Gives the client the whole timeout. */
  startTimer(): void {
    this.#timer = setTimeout(() => this.#fail("TLS handshake timeout"), this.#timeoutMs);
  }

  /** Suspends the timeout while the client waits for the server. */
  stopTimer(): void {
    clearTimeout(this.#timer);
  }

  /** Continues on the TLS socket. */
  follow(socket: TLSSocket): void {
    this.socket = socket;
    socket.on("error", (error) => this.#fail(explainHandshakeFailure(error)));
    socket.once("end", () => this.#fail("connection closed during the handshake"));
    socket.once("close", () => {
      this.#fail("connection closed during the handshake");
      this.#tcp.destroy();
    });
  }

  /** Reports a failure, and leaves the socket open for a response. */
  report(reason: string): void {
    if (this.#state !== "pending") return;
    this.#state = "failed";
    this.#onRejected(this.#address, reason);
  }

  /** Returns false if the handshake has failed in the meantime. */
  complete(): boolean {
    if (this.#state !== "pending") return false;
    this.#state = "complete";
    clearTimeout(this.#timer);
    return true;
  }

  close(): void {
    this.#state = "failed";
    clearTimeout(this.#timer);
    this.socket.destroy();
  }

  #fail(reason: string): void {
    if (this.#state === "complete") return;
    this.report(reason);
    this.close();
  }
}

function contextOf(secrets: TlsSecrets, { versions, cipherSuites }: TlsFiles): SecureContext {
  return createSecureContext({
    ...secrets,
    ...versions,
    ...cipherOptions(cipherSuites),
    // A session resumed from an OpenSSL ticket lacks the client's intermediates, and would fail.
    secureOptions: constants.SSL_OP_NO_TICKET,
    sessionIdContext: "kvorum",
  });
}

/** Sends the reason as the status line of an HTTP response, and waits until it has left. */
async function sendRejection(socket: Socket, reason: string): Promise<void> {
  const phrase = reason.replace(/[^\x20-\x7e]/g, "?");
  const response = `HTTP/1.1 403 ${phrase}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`;
  try {
    await writeAll(socket, new TextEncoder().encode(response));
    await socket.closeWrite();
  } catch {
    // The peer has disconnected, and the rejection is already reported.
  }
}
