/**
 * WebSocket connections that outlive the object's memory.
 *
 * Each socket's attachment holds its connection's state. A woken object resumes an idle connection
 * from it and ends the connection's streams, which the client reopens from the revision it has
 * reached. A connection that was in the middle of a call is closed, and its client reconnects and
 * retries.
 */
import type { ChannelServer } from "../../../api/websocket/channel_server.ts";
import type { Connection, SavedConnection } from "../../../api/websocket/connection.ts";
import { assert } from "../../../base/assert.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import {
  type Channel,
  type ChannelHandler,
  TEXT_PING,
  TEXT_PONG,
} from "../../../net/channel/channel.ts";
import { Login } from "../../../proto/login.ts";
import * as ChannelCode from "../../../proto/multiplex/channel_code.ts";
import { type ObjectSocket, type ObjectState, WORKERS } from "../platform.ts";

/** An attachment holds 2,048 bytes. A connection with more state than this is not resumed. */
const SAVED_BYTES_MAX = 1_800;
/** The largest size of a serialized number. */
const STREAM_ID_BYTES = 9;
const OPEN = 1;
const TAGS = { binding: "kvorum-binding", outside: "kvorum-outside" };

interface Attachment {
  readonly address: string;
  readonly saved: SavedConnection | null;
}

/** The sockets of one kind of client: Workers that hold the binding, or outside clients. */
export class HibernatingSockets {
  readonly #state: ObjectState;
  readonly #server: ChannelServer;
  readonly #tag: string;
  readonly #caller: number;
  readonly #channels = new Map<ObjectSocket, SocketChannel>();

  constructor(state: ObjectState, server: ChannelServer, kind: "binding" | "outside") {
    this.#state = state;
    this.#server = server;
    this.#tag = TAGS[kind];
    this.#caller = kind === "binding" ? Login.Internal : Login.Anonymous;
    respondToPings(state);
  }

  /** The number of open connections. */
  get size(): number {
    return this.#channels.size;
  }

  /** Responds to a request for a WebSocket. */
  accept(request: Request, address: string): Response {
    if (request.headers.get("upgrade")?.toLowerCase() !== "websocket") {
      return new Response("Clients connect here by WebSocket.\n", { status: 426 });
    }
    const { rejection } = this.#server;
    if (rejection !== null) {
      return new Response(`Not accepting connections: ${rejection}.\n`, { status: 503 });
    }
    const { 0: webSocket, 1: socket } = new WORKERS.WebSocketPair();
    this.#state.acceptWebSocket(socket, [this.#tag]);
    this.#attach(socket, address);
    return new Response(null, { status: 101, webSocket } as ResponseInit);
  }

  /** Takes over the sockets that were open when the object hibernated. */
  resumeAll(): void {
    for (const socket of this.#state.getWebSockets(this.#tag)) {
      if (socket.readyState !== OPEN) continue;
      const attachment = socket.deserializeAttachment() as Attachment | null;
      if (attachment?.saved) this.#attach(socket, attachment.address).resume(attachment.saved);
      else closeSocket(socket, ChannelCode.Unavailable, "the store has restarted");
    }
  }

  /** The channel of a socket, or undefined if the socket is closed or of the other kind. */
  channelOf(socket: ObjectSocket): SocketChannel | undefined {
    return this.#channels.get(socket);
  }

  #attach(socket: ObjectSocket, address: string): Connection {
    assert(!this.#channels.has(socket), "A socket has one connection");
    const channel = new SocketChannel(socket, address, () => this.#channels.delete(socket));
    this.#channels.set(socket, channel);
    channel.connection = this.#server.attach(channel, this.#caller, {
      address,
      certificateName: "",
    });
    return channel.connection;
  }
}

/** A hibernatable socket as a channel. The object passes on the socket's events. */
export class SocketChannel implements Channel {
  /** The platform does not report this. Streams are still bounded by their credit. */
  readonly bufferedBytes = 0;
  readonly hasTextPing = true;
  connection: Connection | null = null;
  readonly #socket: ObjectSocket;
  readonly #address: string;
  readonly #onEnd: () => void;
  #handler: ChannelHandler | null = null;

  constructor(socket: ObjectSocket, address: string, onEnd: () => void) {
    this.#socket = socket;
    this.#address = address;
    this.#onEnd = onEnd;
  }

  start(handler: ChannelHandler): void {
    this.#handler = handler;
    handler.onOpen();
  }

  send(bytes: Uint8Array): void {
    if (this.#socket.readyState !== OPEN) return;
    // The platform may read the bytes after `send` has returned.
    this.#socket.send(bytes.slice());
    this.#save();
  }

  close(code: number, reason: string): void {
    this.#onEnd();
    closeSocket(this.#socket, code, reason);
  }

  /** Delivers a message. Text is delivered as an empty message, which is malformed. */
  receive(message: ArrayBuffer | string): void {
    this.#handler?.onMessage(typeof message === "string" ? EMPTY_BYTES : new Uint8Array(message));
    this.#save();
  }

  /** Reports that the client has closed the socket. */
  closed(): void {
    this.#onEnd();
    this.#handler?.onClose(ChannelCode.Normal, "");
  }

  #save(): void {
    if (this.#socket.readyState !== OPEN) return;
    const saved = this.connection?.save() ?? null;
    const fits = saved !== null &&
      2 * saved.token.length + STREAM_ID_BYTES * saved.streamIds.length <= SAVED_BYTES_MAX;
    const attachment: Attachment = { address: this.#address, saved: fits ? saved : null };
    this.#socket.serializeAttachment(attachment);
  }
}

/** Lets the platform respond to pings, without waking the object. */
function respondToPings(state: ObjectState): void {
  state.setWebSocketAutoResponse(new WORKERS.WebSocketRequestResponsePair(TEXT_PING, TEXT_PONG));
}

/**
 * Closes the sockets of a store that is being stopped, so that no new store resumes their logins.
 */
export function closeAllSockets(state: ObjectState, reason: string): void {
  for (const socket of Object.values(TAGS).flatMap((tag) => state.getWebSockets(tag))) {
    closeSocket(socket, ChannelCode.Unavailable, reason);
  }
}

/** Closes a socket, or completes the closing handshake that its client has started. */
export function closeSocket(socket: ObjectSocket, code: number, reason: string): void {
  try {
    socket.close(code, reason);
  } catch (error) {
    // Both ends may close at the same time.
    if (socket.readyState === OPEN) throw error;
  }
}
