/**
 * Connects the members of a site's tabs. Tabs cannot pass a port to each other, so each one relays
 * its end of a link over a `BroadcastChannel`.
 */
import type { InProcessMember } from "@kvorum/kvorum/embedded";

/** Members ping an idle link every second, so a link that is silent for this long has ended. */
const SILENCE_MS = 3_000;

/** What tabs send each other. `link` tells a new link between two tabs from an earlier one. */
type Message =
  | { readonly type: "started"; readonly from: string }
  | { readonly type: "dial"; readonly from: string; readonly to: string; readonly link: string }
  | { readonly type: "data"; readonly from: string; readonly link: string; readonly data: unknown };

interface Link {
  readonly id: string;
  readonly port: MessagePort;
  heardMs: number;
}

/** Keeps one link to each other tab. Of two members, the one with the smaller name dials. */
export function linkTabs(member: InProcessMember, name: string, names: readonly string[]): void {
  const channel = new BroadcastChannel("members");
  const send = (message: Message) => channel.postMessage(message);
  const links = new Map<string, Link>();

  /** Replaces the link to a peer, and returns the member's end of it. */
  function open(peer: string, id: string): MessagePort {
    links.get(peer)?.port.close();
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = ({ data }) => send({ type: "data", from: name, link: id, data });
    links.set(peer, { id, port: port1, heardMs: performance.now() });
    return port2;
  }

  function dial(peer: string): void {
    const link = crypto.randomUUID();
    send({ type: "dial", from: name, to: peer, link });
    member.connectPeer(open(peer, link), peer);
  }

  function dialSilentPeers(): void {
    for (const peer of names.filter((peer) => name < peer)) {
      const heardMs = links.get(peer)?.heardMs ?? -Infinity;
      if (performance.now() - heardMs >= SILENCE_MS) dial(peer);
    }
  }

  channel.onmessage = ({ data: message }: MessageEvent<Message>) => {
    const link = links.get(message.from);
    if (message.type === "started") {
      if (name < message.from) dial(message.from);
    } else if (message.type === "dial") {
      if (message.to === name) member.acceptPeer(open(message.from, message.link));
    } else if (message.link === link?.id) {
      link.heardMs = performance.now();
      link.port.postMessage(message.data);
    }
  };
  send({ type: "started", from: name });
  dialSilentPeers();
  setInterval(dialSilentPeers, SILENCE_MS / 3);
}
