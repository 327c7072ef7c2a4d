/** What a woken object does with sockets in states that workerd cannot produce on demand. */
import { assertEquals, assertThrows } from "@std/assert";
import {
  closeSocket,
  HibernatingSockets,
} from "../../../../src/integrations/cloudflare/store/hibernating_sockets.ts";
import { Login } from "../../../../src/proto/login.ts";
import * as ChannelCode from "../../../../src/proto/multiplex/channel_code.ts";

globalThis.WebSocketRequestResponsePair ??= class {};

const IDLE = { client: 1n, caller: 0, token: "", streamIds: [] };

function socketWith(attachment, readyState = 1) {
  const socket = {
    readyState,
    attachment,
    sent: [],
    code: null,
    send: (bytes) => socket.sent.push(bytes),
    close: (code) => Object.assign(socket, { code, readyState: 2 }),
    serializeAttachment: (value) => socket.attachment = value,
    deserializeAttachment: () => socket.attachment,
  };
  return socket;
}

/** Resumes sockets. A connection saves its field `state`. */
function wake(open, kind = "outside") {
  const connections = [];
  const attach = (channel, caller, { address }) => {
    const it = { caller, address, state: null, seen: [] };
    const note = (event) => it.seen.push(event);
    channel.start({ onOpen() {}, onMessage: note, onClose: note });
    connections.push(it);
    return { resume: (saved) => it.state = saved, save: () => it.state };
  };
  const state = { getWebSockets: () => open, setWebSocketAutoResponse() {} };
  const sockets = new HibernatingSockets(state, { attach }, kind);
  sockets.resumeAll();
  return { sockets, connections };
}

Deno.test("HibernatingSockets resumes idle connections with their rights, and closes busy ones", () => {
  for (const [kind, caller] of [["outside", Login.Anonymous], ["binding", Login.Internal]]) {
    const idle = { address: "a", saved: IDLE };
    const open = [idle, { address: "b", saved: null }, null].map((it) => socketWith(it));
    open.push(socketWith(idle, 2));
    const { sockets, connections } = wake(open, kind);
    assertEquals(connections, [{ caller, address: "a", state: IDLE, seen: [] }]);
    const { Unavailable } = ChannelCode;
    assertEquals(open.map(({ code }) => code), [null, Unavailable, Unavailable, null]);
    assertEquals(sockets.size, 1);
  }
});

Deno.test("SocketChannel saves its connection after every message, if that fits an attachment", () => {
  const socket = socketWith({ address: "a", saved: IDLE });
  const { sockets, connections: [connection] } = wake([socket]);
  const channel = sockets.channelOf(socket);
  const sized = (length, streamCount) => ({
    ...IDLE,
    token: "t".repeat(length),
    streamIds: Array(streamCount).fill(1),
  });
  const cases = [
    [null, false],
    [sized(900, 0), true],
    [sized(901, 0), false],
    [sized(450, 100), true],
    [sized(450, 101), false],
    [IDLE, true],
  ];
  for (const event of [() => channel.send(new Uint8Array()), () => channel.receive("")]) {
    for (const [state, fits] of cases) {
      connection.state = state;
      event();
      assertEquals(socket.attachment, { address: "a", saved: fits ? state : null });
    }
  }
});

Deno.test("SocketChannel sends copies while it is open, and is forgotten when either side closes", () => {
  const open = [1, 2].map(() => socketWith({ address: "a", saved: IDLE }));
  const { sockets, connections } = wake(open);
  const [ours, theirs] = open.map((socket) => sockets.channelOf(socket));
  const bytes = Uint8Array.of(1);
  ours.send(bytes);
  bytes[0] = 2;
  ours.close(ChannelCode.TooSlow, "");
  ours.send(bytes);
  assertEquals([open[0].sent, open[0].code], [[Uint8Array.of(1)], ChannelCode.TooSlow]);
  theirs.receive(bytes.buffer);
  theirs.receive("text");
  theirs.closed();
  assertEquals(connections[1].seen, [bytes, new Uint8Array(), ChannelCode.Normal]);
  assertEquals(sockets.size, 0);
});

Deno.test("HibernatingSockets.accept() refuses a plain request, and any while the server is full", () => {
  const state = { setWebSocketAutoResponse() {} };
  const sockets = new HibernatingSockets(state, { rejection: "too many" }, "outside");
  const statusOf = (headers) => sockets.accept({ headers: new Headers(headers) }, "").status;
  assertEquals([statusOf({}), statusOf({ upgrade: "WebSocket" })], [426, 503]);
});

Deno.test("closeSocket() ignores a failure only if the socket is already closing", () => {
  const close = () => {
    throw new Error("cannot close");
  };
  closeSocket({ readyState: 2, close }, ChannelCode.Normal, "");
  assertThrows(() => closeSocket({ readyState: 1, close }, ChannelCode.Normal, ""));
});
