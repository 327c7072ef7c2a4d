import { errorFromStatus, KvorumError } from "../../../client/errors.ts";
import { RESPONSE_TIMEOUT_MS } from "../../../client/limits.ts";
import type { Channel } from "../../../net/channel/channel.ts";
import { WebSocketChannel } from "../../../net/channel/web_socket_channel.ts";
import {
  type BindingCall,
  type BindingError,
  type BindingResult,
  TICKET_HEADER,
  TICKET_URL,
} from "../binding_protocol.ts";
import type { RenewableStub, StoreStub } from "./object_stub.ts";

/** An encoded response, or an error. */
export type CallResult = Uint8Array | BindingError;

/** How a client reaches a store's object: through a stub, or from inside the object. */
export interface ObjectLink {
  /** Names the object, if the client may reach several. */
  readonly objectId?: string;
  /** The time (ms) that a channel has to respond to a ping. `Infinity` sends no pings. */
  readonly silenceTimeoutMs: number;
  /**
   * Sends a batch. Returns one error if the store cannot be opened.
   * @throws {KvorumError} if the platform reports a failure
   */
  call(client: bigint, calls: readonly BindingCall[]): Promise<CallResult[] | BindingError>;
  /**
   * Opens a channel for streams.
   * @throws {KvorumError}
   */
  dial(): Promise<Channel>;
}

type WorkerSocket = WebSocket & { accept(): void };

/** The link of a Worker that holds the binding. */
export function stubLink(stub: RenewableStub): ObjectLink {
  return {
    objectId: stub.objectId,
    silenceTimeoutMs: RESPONSE_TIMEOUT_MS,
    call: (client, calls) => stub.use((it) => readResults(it.kvorumCall(client, calls))),
    async dial() {
      const socket = await stub.use(openSocket);
      if (socket instanceof KvorumError) throw socket;
      addHandlerProperties(socket);
      const channel = new WebSocketChannel(socket);
      socket.accept();
      return channel;
    },
  };
}

/** Awaits the response to a batch, and reads the results that are streams. */
export async function readResults(
  responding: Promise<BindingResult[] | BindingError>,
): Promise<CallResult[] | BindingError> {
  const response = await responding;
  if (!Array.isArray(response) || response.every((it) => it instanceof Uint8Array)) return response;
  return await Promise.all(response.map(async (result) => {
    if (!(result instanceof ReadableStream)) return result;
    return new Uint8Array(await new Response(result).arrayBuffer());
  }));
}

/** Returns the socket, or the error with which the object refuses it. */
async function openSocket(stub: StoreStub): Promise<WorkerSocket | KvorumError> {
  const ticket = await stub.kvorumTicket();
  if (typeof ticket !== "string") return errorFromStatus(ticket.code, ticket.message);
  const headers = { upgrade: "websocket", [TICKET_HEADER]: ticket };
  const response = await stub.fetch(TICKET_URL, { headers });
  const { webSocket } = response as { webSocket?: WorkerSocket | null };
  return webSocket ?? new KvorumError("UNAVAILABLE", await response.text(), { retryable: true });
}

/**
 * Under a framework's development server, the socket is Miniflare's, which has only event
 * listeners.
 */
function addHandlerProperties(socket: EventTarget): void {
  // An older Workers runtime calls these properties although it does not define them.
  if ("WebSocketPair" in globalThis || Reflect.has(socket, "onmessage")) return;
  for (const type of ["message", "error", "close"]) {
    socket.addEventListener(type, (event) => Reflect.get(socket, `on${type}`)?.(event));
  }
}
