/** Message ports, broadcast channels and WebSockets between simulated realms. */
import type { Channel } from "../../../../src/net/channel/channel.ts";
import { Emitter, type Realm } from "./realm.ts";

export class MessagePort extends Emitter {
  #realm: Realm;
  #peer!: MessagePort;
  #isClosed = false;
  /** Messages that arrived while the port was being transferred. */
  #held: (() => void)[] | null = null;

  private constructor(realm: Realm) {
    super();
    this.#realm = realm;
  }

  static pair(first: Realm, second: Realm): { port1: MessagePort; port2: MessagePort } {
    const [port1, port2] = [new MessagePort(first), new MessagePort(second)];
    [port1.#peer, port2.#peer] = [port2, port1];
    return { port1, port2 };
  }

  postMessage(data: unknown, transfer: unknown[] = []): void {
    if (this.#isClosed) return;
    const peer = this.#peer;
    const ports = transfer.filter((it) => it instanceof MessagePort);
    for (const port of ports) port.#held = [];
    peer.#receive(() => {
      for (const port of ports) port.#arriveIn(peer.#realm);
      if (!peer.#isClosed) peer.emit("message", { data });
    });
  }

  /** Every caller has its listener in place before the next task, so nothing waits for this. */
  start(): void {}

  close(): void {
    this.#isClosed = true;
  }

  #receive(task: () => void): void {
    if (this.#held === null) this.#realm.post(this, task);
    else this.#held.push(task);
  }

  #arriveIn(realm: Realm): void {
    for (const task of this.#held!) realm.post(this, task);
    this.#realm = realm;
    this.#held = null;
  }
}

/** The broadcast channels of an origin. */
export class Broadcasts {
  readonly #open = new Map<string, Map<Emitter, Realm>>();

  open(realm: Realm, name: string): Emitter {
    const peers = this.#open.get(name) ?? new Map<Emitter, Realm>();
    const postMessage = (data: unknown) => {
      if (!peers.has(channel)) throw new DOMException("Channel is closed", "InvalidStateError");
      for (const [peer, its] of peers) {
        if (peer === channel || its.isEnded || its.page.isCached) continue;
        its.post(this, () => peers.has(peer) && peer.emit("message", { data }));
      }
    };
    const channel = Object.assign(new Emitter(), {
      postMessage,
      close: () => peers.delete(channel),
    });
    this.#open.set(name, peers.set(channel, realm));
    return channel;
  }
}

/** The values of a WebSocket's `readyState`. */
export const SOCKET_STATES = { CONNECTING: 0, OPEN: 1, CLOSED: 3 };

type NetworkState = "up" | "offline" | "silent" | "dropping responses";

/** The network between the browser and the store. */
export class Network {
  #state: NetworkState = "up";
  readonly #dial: () => Channel;
  readonly #cuts = new Set<() => void>();

  constructor(dial: () => Channel) {
    this.#dial = dial;
  }

  /** A stream cannot recover from lost bytes, so the end of a fault cuts all connections. */
  set(state: NetworkState): void {
    if (this.#state !== "up" || state === "offline") this.cut();
    this.#state = state;
  }

  cut(): void {
    for (const cut of this.#cuts) cut();
  }

  openSocket(realm: Realm): Emitter {
    const server = this.#state === "up" ? this.#dial() : null;
    const emit = (type: string, readyState: number, fields = {}) =>
      realm.post(socket, () => Object.assign(socket, { readyState }).emit(type, fields));
    const close = (code = 1006, reason = "") => {
      if (!this.#cuts.delete(close)) return;
      server?.close(code, reason);
      if (server === null) emit("error", SOCKET_STATES.CLOSED);
      emit("close", SOCKET_STATES.CLOSED, { code, reason });
    };
    const send = (bytes: Uint8Array) => this.#state === "silent" || server?.send(bytes);
    const socket = Object.assign(new Emitter(), { readyState: 0, bufferedAmount: 0, send, close });
    const isUp = () => this.#state === "up" && this.#cuts.has(close);
    this.#cuts.add(close);
    realm.onEnd.add(close);
    server?.start({
      onOpen: () => isUp() && emit("open", SOCKET_STATES.OPEN),
      onMessage: (data) => isUp() && emit("message", SOCKET_STATES.OPEN, { data }),
      onClose: (code, reason) => isUp() && close(code, reason),
    });
    if (this.#state === "offline") close();
    return socket;
  }
}
