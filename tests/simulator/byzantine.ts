import { InvariantError } from "../../src/base/assert.ts";
import { MalformedBytesError } from "../../src/base/byte_reader.ts";
import { ByteWriter } from "../../src/base/byte_writer.ts";
import type { Prng } from "../../src/base/prng.ts";
import { decodeConfigurationChange } from "../../src/core/raft/configuration_change.ts";
import { EntryKind } from "../../src/core/raft/entry.ts";
import { decodeMembershipChanges } from "../../src/core/state_machine/membership_change.ts";
import { encodeMemberAttributes } from "../../src/core/state_machine/member.ts";
import { type Command, CommandKind, encodeBatch } from "../../src/proto/command.ts";
import { SENDERS } from "../../src/backend/member/validation/message_rights.ts";
import { decodeMessagesFrame, encodeMessagesFrame } from "../../src/net/peer/peer_codec.ts";
import type { PeerMessage } from "../../src/net/peer/peer_message.ts";
import { put } from "./clients/requests.ts";
import { anyOf } from "../../src/testing/simulator/fault.ts";
import { statusOf, type SteadyCluster } from "./steady_cluster.ts";
import { addition, LEARNERS_MAX } from "./faults/membership_faults.ts";
import type { CheckedCluster } from "./cluster/checked_cluster.ts";
import type { CheckedNode } from "./cluster/checked_node.ts";

const INJECTED_MESSAGES = 60;
/** Number of messages between pauses. */
const MESSAGES_PER_BURST = 8;
const PAUSE_MS_MAX = 60;
/** Boundary values. */
const ENDS = [0, 2 ** 32, 2 ** 52, 2 ** 53 - 1];
/** Further ahead than any injected term, other than the boundary values. */
const TERMS_AHEAD = 10;
/** Rules that must hold even after Byzantine messages, which members accept when plausible. */
const CHECKED_RULES: ReadonlySet<string> = new Set([
  "invariants",
  "excess",
  "leak",
  "disks",
  "byzantine",
]);

/**
 * One member replays recorded messages with one field changed, sometimes posing as the next leader.
 * This may stall the cluster, but must not crash a member or leak resources. Logs must remain well
 * formed, and members must follow the next leader.
 */
export async function injectByzantineMessages(cluster: CheckedCluster): Promise<void> {
  const { world, verdict } = cluster;
  const prng = world.prngFor("lies");
  const sender = anyOf(prng, cluster.upNodes());
  if (sender === undefined || verdict.violation !== null) return;
  verdict.checkedRules = CHECKED_RULES;
  sender.crash("process");
  // A member treats a peer as a learner as soon as its log says so, before it applies that entry.
  const misled = new Set<CheckedNode>();
  for (let i = 1; i <= INJECTED_MESSAGES; i++) {
    const recipient = anyOf(prng, cluster.upNodes());
    if (recipient === undefined) return;
    const leads = prng.chance(0.5);
    const message = anyOf(
      prng,
      [...recipient.lastReceived.values()].filter((it) => !leads || isLeaderMessage(it)),
    );
    if (message === undefined) continue;
    const forged = structuredClone(message);
    if (leads) lead(forged, recipient);
    if (addsAsLearner(forged, sender)) misled.add(recipient);
    send(sender, recipient, altered(prng, forged));
    if (i % MESSAGES_PER_BURST === 0) {
      await world.runUntil(world.nowMs + prng.between(1, PAUSE_MS_MAX));
    }
  }
  for (const recipient of cluster.upNodes()) {
    const fault = misled.has(recipient) ? null : whyNotFollowing(sender, recipient);
    if (fault !== null) verdict.report("byzantine", `${recipient.name} ${fault}`);
  }
}

type Parts = Record<string, unknown>;
/** Fields that the transport sets itself. */
const NAMES: ReadonlySet<string> = new Set(["type", "from", "to"]);

/** Whether only a leader sends this message. */
function isLeaderMessage({ type }: PeerMessage): boolean {
  return !SENDERS[type].includes("voter");
}

/** Whether a message replays the entry that once added a member as a learner. */
function addsAsLearner(message: PeerMessage, { id }: CheckedNode): boolean {
  return message.type === "append" && message.entries.some(({ kind, data }) => {
    if (kind !== EntryKind.Configuration) return false;
    const { context } = decodeConfigurationChange(data);
    return context.length > 0 &&
      decodeMembershipChanges(context).some((it) => it.kind === "addLearner" && it.id === id);
  });
}

/**
 * Delivers a message through the real codec, which fixes the sender, recipient and entry indexes.
 */
function send({ id }: CheckedNode, recipient: CheckedNode, message: PeerMessage): void {
  const parts = message as unknown as Parts;
  if ("from" in parts) Object.assign(parts, { from: id, to: recipient.id });
  if (message.type === "append") {
    const { prevIndex, entries } = message;
    parts.entries = entries.map((entry, i) => ({ ...entry, index: prevIndex + 1 + i }));
  }
  try {
    const frame = encodeMessagesFrame(id, recipient.id, [message]);
    for (const forged of decodeMessagesFrame(frame).messages) recipient.inject(id, forged);
  } catch (error) {
    if (!(error instanceof MalformedBytesError || error instanceof InvariantError)) throw error;
  }
}

/** Rewrites a message to come from a next leader whose log extends the recipient's. */
function lead(message: PeerMessage, recipient: CheckedNode): void {
  const { term, lastIndex } = statusOf(recipient);
  const parts = message as unknown as Parts;
  if ("term" in parts) parts.term = term + 1;
  if (message.type !== "append") return;
  parts.prevIndex = lastIndex;
  parts.prevTerm = recipient.member?.termAt(lastIndex) ?? 0;
  parts.commit = lastIndex + message.entries.length;
  parts.entries = message.entries.map((entry) => ({ ...entry, term: term + 1 }));
}

/**
 * Checks that a member follows a leader of a higher term.
 * @returns The violation, or null.
 */
function whyNotFollowing(leader: CheckedNode, recipient: CheckedNode): string | null {
  const { id, member } = recipient;
  // Injected entries may have demoted the leader or removed the member.
  const members = member?.machine.members;
  if (members?.get(leader.id)?.isLearner !== false || members.get(id) === undefined) return null;
  const term = statusOf(recipient).term + TERMS_AHEAD;
  const [from, to] = [leader.id, id];
  recipient.inject(from, { type: "heartbeat", from, to, term, commit: 0, readContext: 0 });
  return member?.leader === from ? null : `does not follow the leader of term ${term}`;
}

/** Changes one randomly chosen field of a message, descending into nested objects. */
function altered(prng: Prng, message: PeerMessage): PeerMessage {
  for (let parts = message as unknown as Parts;;) {
    const name = anyOf(prng, Object.keys(parts).filter((name) => !NAMES.has(name)));
    if (name === undefined) return message;
    const value = parts[name];
    if (value !== null && typeof value === "object" && !(value instanceof Uint8Array)) {
      parts = value as Parts;
    } else {
      parts[name] = another(prng, value);
      return message;
    }
  }
}

function another(prng: Prng, value: unknown): unknown {
  switch (typeof value) {
    case "number":
      return prng.chance(0.2) ? anyOf(prng, ENDS) : Math.max(0, value + prng.between(-3, 4));
    case "bigint":
      return value + BigInt(prng.between(0, 3));
    case "boolean":
      return !value;
    case "object":
      if (!(value instanceof Uint8Array) || value.length === 0) return value;
      value[prng.between(0, value.length)] ^= 1 << prng.between(0, 8);
      return prng.chance(0.3) ? value.slice(prng.between(0, value.length)) : value;
    default:
      return value;
  }
}

const LEARNER_MESSAGES = 40;

/**
 * A learner sends Byzantine messages. It has no vote, so the leader must keep its term, member
 * attributes must stay intact, and all other checks still apply.
 */
export async function byzantineLearner(steady: SteadyCluster): Promise<boolean> {
  const { cluster, leader, others, prng, roundMs } = steady;
  if (statusOf(leader).configuration.learners.length >= LEARNERS_MAX) return false;
  // An earlier leader may have left a membership change pending.
  await steady.pass(4 * roundMs);
  const sender = cluster.addNode();
  const learns = addition(sender, true);
  await steady.must("a learner", 3 * roundMs, leader, (member) => member.changeMembers(learns));
  const write = steady.write(anyOf(prng, others) ?? leader);
  await steady.soon("a write", 2 * roundMs, write);
  // The reference leader cannot predict responses to injected messages.
  cluster.verdict.suspended = ["raft", "windows"];
  for (let i = 1; i <= LEARNER_MESSAGES && !steady.isBroken; i++) {
    const recipient = prng.chance(0.5) ? leader : anyOf(prng, others) ?? leader;
    const message = anyOf(prng, [...recipient.lastReceived.values()]);
    // A learner may legitimately forward membership changes, so replace calls and proposals.
    const forged = message === undefined || message.type === "call" || message.type === "forward"
      ? rename(sender, anyOf(prng, [leader, ...others]) ?? leader, i)
      : altered(prng, structuredClone(message));
    send(sender, recipient, forged);
    if (i % MESSAGES_PER_BURST === 0) await steady.pass(prng.between(1, PAUSE_MS_MAX));
  }
  await steady.pass(steady.heartbeatMs);
  const removal = { kind: "remove", id: sender.id } as const;
  await steady.must("a removal", 3 * roundMs, leader, (member) => member.changeMembers(removal));
  cluster.verdict.suspended = [];
  steady.undisturbed();
  return true;
}

/** A batch that tries to set another member's attributes. */
function rename({ id: origin }: CheckedNode, { id }: CheckedNode, number: number): PeerMessage {
  const attributes = { id, name: "nobody", clientUrls: [], instanceId: new Uint8Array(16) };
  const commands: Command[] = [
    { ...put("drill/0", "a learner's"), identity: null },
    {
      kind: CommandKind.MemberAttributes,
      body: encodeMemberAttributes(attributes),
      identity: null,
    },
  ];
  const writer = new ByteWriter();
  encodeBatch({ origin, incarnation: 1, number, commands }, writer);
  return { type: "forward", batch: writer.copy() };
}
