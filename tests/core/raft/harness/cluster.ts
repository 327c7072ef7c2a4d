import { assert, assertEquals } from "@std/assert";
import type { MemberId } from "../../../../src/base/ids.ts";
import { type Configuration, configurationOf } from "../../../../src/core/raft/configuration.ts";
import { type Entry, EntryKind } from "../../../../src/core/raft/entry.ts";
import type { Message } from "../../../../src/core/raft/message.ts";
import { TestMember, type TestOptions } from "./member.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** A command as bytes. */
export function command(text: string): Uint8Array {
  return encoder.encode(text);
}

/** A command as text. */
export function text(entry: Entry): string {
  return decoder.decode(entry.data);
}

/**
 * A cluster whose time and message delivery the test controls. It checks the properties of Raft's
 * figure 3 after every step.
 */
export class RaftCluster {
  readonly members: Map<MemberId, TestMember> = new Map();
  /** Messages in flight, oldest first. */
  messages: Message[] = [];
  /** Messages for which this returns true are dropped. */
  lost: (message: Message) => boolean = () => false;
  readonly #options: TestOptions;
  readonly #leaders: Map<number, MemberId> = new Map();
  /** The entries applied on any member, by index. */
  readonly #chosen: Map<number, Entry> = new Map();
  readonly #seen: Map<MemberId, number> = new Map();

  constructor(voters: number | Configuration, options: TestOptions = {}) {
    this.#options = options;
    const initial = typeof voters === "number"
      ? configurationOf(Array.from({ length: voters }, (_, i) => BigInt(i + 1)))
      : voters;
    for (const id of [...initial.voters, ...initial.learners]) this.add(id, initial);
  }

  /**
   * Starts a member with an initial configuration. For a joining member, that is the existing
   * cluster's.
   */
  add(id: MemberId, initial: Configuration, options: TestOptions = {}): TestMember {
    const member = new TestMember(id, initial, { ...this.#options, ...options });
    this.members.set(id, member);
    return member;
  }

  member(id: number | bigint): TestMember {
    const member = this.members.get(BigInt(id));
    assert(member !== undefined, `There is no member ${id}`);
    return member;
  }

  /** The live leader with the highest term, if any. */
  get leader(): TestMember | undefined {
    return [...this.members.values()]
      .filter((member) => member.alive && member.node.isLeader)
      .sort((a, b) => b.node.term - a.node.term)[0];
  }

  /** Runs every member's pending work and queues its messages. */
  run(): void {
    for (const member of this.members.values()) {
      this.messages.push(...member.run());
      this.#check(member);
    }
  }

  /** Delivers the message at `position`, unless it is dropped. */
  deliver(position = 0): void {
    const [message] = this.messages.splice(position, 1);
    const member = this.members.get(message.to);
    if (member === undefined || !member.alive || this.lost(message)) return;
    member.node.step(message);
    this.messages.push(...member.run());
    this.#check(member);
  }

  /** Runs members and delivers messages until none are left. */
  settle(): void {
    this.run();
    for (let rounds = 0; this.messages.length > 0; rounds++) {
      assert(rounds < 100_000, "The cluster does not settle");
      this.deliver();
    }
  }

  /** Ticks all members, and settles after each tick. */
  tick(count = 1): void {
    for (let i = 0; i < count; i++) {
      for (const member of this.members.values()) if (member.alive) member.node.tick();
      this.settle();
    }
  }

  /** Elects a member and commits its first entry. */
  elect(id: number): TestMember {
    const member = this.member(id);
    member.node.campaign();
    this.settle();
    assert(member.node.isLeader, `Member ${id} was not elected`);
    return member;
  }

  /** Proposes commands to the leader, and settles. */
  propose(...commands: string[]): void {
    assertEquals(this.leader?.node.propose(commands.map(command)), "accepted");
    this.settle();
  }

  /** Partitions these members from all others. */
  isolate(...ids: number[]): void {
    const cut = new Set(ids.map(BigInt));
    this.lost = ({ from, to }) => cut.has(from) !== cut.has(to);
  }

  heal(): void {
    this.lost = () => false;
  }

  /** The commands that a member has applied. */
  applied(id: number): string[] {
    return this.member(id).applied.filter(({ kind }) => kind === EntryKind.Command).map(text);
  }

  /** The highest index that any member has applied. */
  get chosenIndex(): number {
    return Math.max(0, ...this.#chosen.keys());
  }

  /**
   * Log Matching (Raft §5.3): if two logs have an entry with the same index and term, they are
   * identical up to it.
   */
  checkLogMatching(): void {
    const disks = [...this.members.values()].map(({ disk }) => disk.entries);
    for (const [position, a] of disks.entries()) {
      for (const b of disks.slice(position + 1)) {
        const byIndex = new Map(b.map((entry) => [entry.index, entry]));
        let matched = false;
        for (const entry of a.toReversed()) {
          const other = byIndex.get(entry.index);
          if (other === undefined) continue;
          if (matched) assertEquals(entry.term, other.term, `Logs diverge at ${entry.index}`);
          if (entry.term !== other.term) continue;
          matched = true;
          assertEquals(entry.data, other.data, `Logs diverge at ${entry.index}`);
        }
      }
    }
  }

  /**
   * Election Safety, and Leader Completeness: a new leader has every entry that was ever applied.
   */
  #checkLeader({ id, node, disk }: TestMember): void {
    const leader = this.#leaders.get(node.term);
    assert(leader === undefined || leader === id, `Term ${node.term} has two leaders`);
    if (leader === id) return;
    this.#leaders.set(node.term, id);
    const log = new Map(disk.entries.map((entry) => [entry.index, entry.term]));
    for (const { index, term } of this.#chosen.values()) {
      if (index <= (disk.snapshot?.index ?? 0)) continue;
      assertEquals(log.get(index), term, `Leader ${id} of term ${node.term} lacks entry ${index}`);
    }
  }

  #check(member: TestMember): void {
    const { id, node } = member;
    if (!member.alive) return;
    if (node.isLeader) this.#checkLeader(member);
    const last = member.applied.at(-1);
    const from = Math.min(this.#seen.get(id) ?? 0, member.appliedIndex);
    this.#seen.set(id, member.appliedIndex);
    if (last === undefined || last.index <= from) return;
    for (const entry of member.applied.slice(from - last.index)) {
      const chosen = this.#chosen.get(entry.index);
      if (chosen === undefined) this.#chosen.set(entry.index, entry);
      else {
        assertEquals(entry.term, chosen.term, `Entry ${entry.index} was applied in two versions`);
        assertEquals(entry.data, chosen.data, `Entry ${entry.index} was applied in two versions`);
      }
    }
  }
}
