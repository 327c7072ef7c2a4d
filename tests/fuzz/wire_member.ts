import { SeededPrng } from "../../src/base/prng.ts";
import { decodeIdentity } from "../../src/backend/member/membership/identity.ts";
import { openStorage } from "../../src/server/serve/data/data_directory.ts";
import type { Identity } from "../../src/net/peer/hello.ts";
import { encodeMessagesFrame } from "../../src/net/peer/peer_codec.ts";
import { LocalCluster, type ServerProcess } from "../support/local_cluster.ts";
import { RawPeer } from "../net/peer/raw_peer.ts";
import { hostileMessage, type View } from "./hostile_messages.ts";

/** Concurrent connections. */
const ATTACKERS = 8;
/** The maximum number of frames before an attacker reconnects. */
const FRAMES_MAX = 500;
/** The interval at which the attackers poll the cluster's status. */
const LOOK_MS = 100;

interface Status {
  readonly header: { readonly member_id: string };
  readonly raftTerm: string;
  readonly raftIndex: string;
  readonly raftAppliedIndex: string;
}

/** A member's stolen identity, and the peer port to use it on. */
interface Attack {
  readonly identity: Identity;
  readonly port: number;
}

/** Kills a voter and reads its identity from its storage. */
async function takeOver(cluster: LocalCluster, victim: ServerProcess): Promise<Attack> {
  await victim.end("SIGKILL");
  const storage = await openStorage("file", cluster.dataDir(victim));
  const { identity } = await storage.open();
  await storage.close();
  const port = Number(new URL(cluster.peerUrls[0]).port);
  return { identity: decodeIdentity(identity!), port };
}

/**
 * Sends frames until the limit or until the server disconnects.
 * @returns the number sent
 */
async function sendFrames(
  { identity, port }: Attack,
  prng: SeededPrng,
  view: View,
): Promise<number> {
  const peer = await RawPeer.connect(port);
  let sent = 0;
  try {
    await peer.handshake(view.from, view.to, identity);
    let isOpen = true;
    const reading = peer.readToEnd().finally(() => isOpen = false);
    for (; isOpen && sent < FRAMES_MAX; sent++) {
      const messages = Array.from({ length: prng.between(1, 4) }, () => hostileMessage(prng, view));
      await peer.sendFrame(2, encodeMessagesFrame(view.from, view.to, messages));
    }
    peer.close();
    await reading;
  } catch {
    peer.close(); // The server closed the connection, or another of ours replaced it.
  }
  return Math.max(1, sent);
}

/**
 * Sends arbitrary messages to a real server's peer port, as a voter with valid keys.
 *
 * @returns The failures.
 */
export async function attackAsMember(seed: number, frames: number): Promise<string[]> {
  await using cluster = new LocalCluster(3, ["--storage", "file"]);
  await cluster.start();
  const [server, , victim] = cluster.members;
  const attack = await takeOver(cluster, victim);
  let view: View | null = null;
  const look = async () => {
    const status = await server.call<Status>("/v3/maintenance/status", {});
    if (status === null) return;
    const [term, index] = [Number(status.raftTerm), Number(status.raftIndex)];
    view = {
      from: attack.identity.memberId,
      to: BigInt(status.header.member_id),
      term,
      lastIndex: index,
      lastTerm: term,
      commit: Number(status.raftAppliedIndex),
      configuration: { voters: [], outgoing: [], learners: [], learnersNext: [], autoLeave: false },
    };
  };
  await look();
  const looking = setInterval(look, LOOK_MS);
  let sent = 0;
  await Promise.all(Array.from({ length: ATTACKERS }, async (_, i) => {
    const prng = new SeededPrng(seed + i);
    while (sent < frames && server.isRunning) sent += await sendFrames(attack, prng, view!);
  }));
  clearInterval(looking);
  const failures: string[] = [];
  for (const member of cluster.members) {
    if (member === victim) continue;
    const from = member.lines.length;
    const status = await member.end("SIGTERM");
    if (status.code !== 0) failures.push(`${member.name} has failed:`, ...member.lines.slice(-5));
    member.start();
    await member.line("member identity loaded", from).catch((error) =>
      failures.push(String(error))
    );
  }
  return failures;
}
