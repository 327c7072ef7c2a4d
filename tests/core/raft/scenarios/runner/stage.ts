import { assert } from "@std/assert";
import { configurationOf } from "../../../../../src/core/raft/configuration.ts";
import type { Message } from "../../../../../src/core/raft/message.ts";
import { RaftCluster } from "../../harness/cluster.ts";
import type { TestMember, TestOptions } from "../../harness/member.ts";
import { describeMessage, describeReady, describeWrite } from "./describe.ts";

/** The members of a scenario and the trace of their actions. */
export class Stage {
  #cluster: RaftCluster | null = null;
  #lines: string[] = [];
  /** Members that are cut off from the others. */
  #cut = new Set<bigint>();

  get cluster(): RaftCluster {
    assert(this.#cluster !== null, "A scenario must begin with the cluster command");
    return this.#cluster;
  }

  /** Starts the members. Spares run but are not in the configuration. */
  open(voters: number, learners: number, spares: number, options: TestOptions): void {
    const ids = Array.from({ length: voters + learners + spares }, (_, i) => BigInt(i + 1));
    const initial = {
      ...configurationOf(ids.slice(0, voters)),
      learners: ids.slice(voters, voters + learners),
    };
    this.#cluster = new RaftCluster(initial, options);
    for (const id of ids.slice(voters + learners)) this.#cluster.add(id, initial);
    for (const member of this.#cluster.members.values()) this.#watch(member);
    this.#cluster.lost = (message) => {
      const lost = this.#cut.has(message.from) !== this.#cut.has(message.to);
      if (lost) this.print(`lost: ${describeMessage(message)}`);
      return lost;
    };
  }

  #watch(member: TestMember): void {
    member.onReady = (ready) => {
      for (const line of describeReady(member.id, ready)) this.print(line);
      if (ready.write === null || member.slowDisk) return;
      for (const message of ready.write.messages) this.print(`  ${describeMessage(message)}`);
    };
  }

  print(line: string): void {
    this.#lines.push(line);
  }

  /** Returns the output since the last call. */
  takeLines(): string[] {
    const lines = this.#lines;
    this.#lines = [];
    return lines;
  }

  member(id: number): TestMember {
    return this.cluster.member(id);
  }

  /** Completes a slow disk's write. */
  finishWrite(id: number): void {
    const member = this.member(id);
    assert(member.writing !== null, `Member ${id} has no write in progress`);
    this.print(`${id} has written ${describeWrite(member.writing)}`);
    const messages = member.finishWrite();
    for (const message of messages) this.print(`  ${describeMessage(message)}`);
    this.cluster.messages.push(...messages);
  }

  cut(ids: readonly number[]): void {
    this.#cut = new Set(ids.map(BigInt));
  }

  /** Delivers the selected messages that are in flight now. */
  deliver(chosen: (message: Message) => boolean): void {
    const { cluster } = this;
    for (const message of cluster.messages.filter(chosen)) {
      this.print(`> ${describeMessage(message)}`);
      cluster.deliver(cluster.messages.indexOf(message));
    }
  }
}
