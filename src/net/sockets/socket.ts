/**
 * Byte streams for the protocol servers: the {@linkcode Socket} interface, each runtime's
 * {@linkcode Network}, buffered reading, and limits on connections and on one turn's I/O.
 */
import type { Remote } from "../../base/remote.ts";
import { canonicalAddress } from "../x509/ip_address.ts";
import { countTransfer } from "./fair_share.ts";

/** Pending connections. The kernel caps it at `somaxconn`; the default of 511 drops bursts. */
export const BACKLOG = 65_535;

/** A connection, with or without TLS. */
export interface Socket {
  /**
   * Whether it uses TLS.
   *
   * @default {false}
   */
  readonly isSecure?: boolean;
  /** The peer. A `Deno.Conn` has `remoteAddr` instead; use {@linkcode remoteOfSocket}. */
  readonly remote?: Remote;
  /** Reads into `buffer`. Returns the number of bytes, or null at the end of the stream. */
  read(buffer: Uint8Array): Promise<number | null>;
  /** Writes a prefix of `bytes`, and returns its length. */
  write(bytes: Uint8Array): Promise<number>;
  /** Closes the sending direction. */
  closeWrite(): Promise<void>;
  /** Closes both directions. */
  close(): void;
}

/** A TCP address, or the path of a Unix socket. */
export type SocketAddress = { readonly hostname: string; readonly port: number } | {
  readonly path: string;
};

/** Receives a listener's connections and failures. */
export interface ListenerHandlers {
  onConnection(socket: Socket): void;
  /** Called when a connection cannot be accepted. The listener keeps trying. */
  onFailure(error: Error): void;
}

/** A bound address. */
export interface Listener {
  /** Stops accepting. Open connections stay open. Idempotent. */
  close(): Promise<void>;
}

/** A runtime's sockets. TCP connections have keep-alive on and Nagle's algorithm off. */
export interface Network {
  /** @throws {Error} with the system's `code` if the address cannot be bound */
  listen(address: SocketAddress, handlers: ListenerHandlers): Promise<Listener>;
  /** @param signal Aborts the attempt, and has no effect on the open connection. */
  connect(address: SocketAddress, signal?: AbortSignal): Promise<Socket>;
  /**
   * Occupies one file descriptor.
   * @throws {Error} if none is free
   */
  reserveDescriptor(): Disposable;
}

/** The address and certificate name of a socket's peer. */
export function remoteOfSocket(socket: Socket | Deno.Conn): Remote {
  if ("remote" in socket && socket.remote !== undefined) return socket.remote;
  const { remoteAddr } = socket as Partial<Deno.Conn>;
  const address = remoteAddr !== undefined && "hostname" in remoteAddr ? remoteAddr.hostname : "";
  return { address: canonicalAddress(address), certificateName: "" };
}

/** Writes all of `bytes`, then yields if this turn's I/O limit is reached. */
export async function writeAll(socket: Socket, bytes: Uint8Array): Promise<void> {
  let sent = await socket.write(bytes);
  while (sent < bytes.length) sent += await socket.write(bytes.subarray(sent));
  const turn = countTransfer(bytes.length);
  if (turn !== null) await turn;
}

/** Reads like `socket.read`, then yields if this turn's I/O limit is reached. */
export async function readSome(socket: Socket, buffer: Uint8Array): Promise<number | null> {
  const length = await socket.read(buffer);
  const turn = countTransfer(length ?? 0);
  if (turn !== null) await turn;
  return length;
}

/** Closes a socket that may already be closed, for example by a timeout. */
export function closeQuietly(socket: Pick<Socket, "close">): void {
  try {
    socket.close();
  } catch {
    // Deno throws if it is already closed.
  }
}
