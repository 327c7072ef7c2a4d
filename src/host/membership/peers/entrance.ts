import type { MemberIdentity } from "../../../backend/member/membership/identity.ts";
import type { Bootstrap, UnusedStorage } from "../../../backend/member/options.ts";
import { backoffMs } from "../../../base/backoff.ts";
import { formatId } from "../../../base/ids.ts";
import { pause } from "../../../platform/wait.ts";
import { explainWait, type Wait } from "./advice.ts";
import type { Survey } from "./contacts.ts";
import type { GroupContext } from "./context.ts";
import { entryStep, planOf } from "./entry_step.ts";
import { memberIdFor } from "./ids.ts";
import { NO_CLUSTER } from "./messages.ts";
import { restoreStep } from "./restore_step.ts";

const RETRY = { minMs: 50, maxMs: 1_000 };
/** The kind of the reports of a normal start, whose text changes with each peer that starts. */
const FORMING = "forming";

/**
 * Waiting is reported only after this long, because members that start together need time to find
 * each other.
 */
const REPORT_AFTER_MS = 5_000;
const MISTAKES: readonly Wait["obstacle"][] = [
  "two clusters",
  "other list",
  "same name",
  "other token",
  "other cluster",
];

/**
 * Delays a member's first start until its peers allow it. It only carries out the decisions of
 * `entry_step.ts` and `restore_step.ts`. Both public methods throw the signal's reason when it
 * aborts.
 */
export class Entrance {
  readonly #context: GroupContext;
  readonly #startMs: number;
  #retries = 0;
  /** The result of `objectToNewStore`, or undefined until it was called. */
  #objection: Error | null | undefined;

  constructor(context: GroupContext) {
    this.#context = context;
    this.#startMs = context.clock.nowMs();
  }

  /**
   * Waits until a member with empty storage has formed a cluster or has been admitted to one.
   *
   * Until then it stores only its identity key. An initial member that crashes after agreeing to
   * form the cluster thus keeps its ID, which the others may need for their first election.
   */
  async enter(storage: UnusedStorage): Promise<Bootstrap> {
    let storageIdentity = storage.reserved ?? await storage.reserve();
    while (true) {
      const memberId = memberIdFor(this.#context.name, storageIdentity.id);
      const cluster = await this.#enterAs({ memberId, storageIdentity });
      if (cluster !== "used") return { ...cluster, memberId, storageIdentity };
      storageIdentity = await storage.reserve();
    }
  }

  async #enterAs(
    identity: Pick<MemberIdentity, "memberId" | "storageIdentity">,
  ): Promise<Pick<Bootstrap, "clusterId" | "initialMembers"> | "used"> {
    const { own, contacts, exchange, onEvent, clusterId: pinnedId } = this.#context;
    own.setWaiting("empty", { ...identity, clusterId: NO_CLUSTER });
    while (true) {
      const survey = await this.#survey();
      const step = entryStep(own.profile(), survey, { pinnedId, seenId: contacts.seenId });
      if (step.kind === "propose" && !await this.#mayPropose()) continue;
      const clusterId = planOf(step);
      if (clusterId !== own.profile().clusterId) this.#retries = 0;
      own.setWaiting("empty", { ...identity, clusterId });
      if (step.kind === "form") {
        const names = step.founders.map(({ name }) => name);
        onEvent({ type: "clusterFormed", clusterId, memberId: identity.memberId, names });
        return { clusterId, initialMembers: step.founders };
      }
      if (step.kind === "join") {
        const { kind, text } = await exchange.request(step.url, "admit", own.profile());
        if (kind === "admitted") return { clusterId, initialMembers: [] };
        if (kind === "used") return kind;
        if (kind === "progress") continue;
        await this.#wait(
          `The cluster ${formatId(clusterId)} at ${step.url} has not admitted this member: ${text}`,
        );
      } else if (step.kind === "wait") await this.#waitFor(step, survey);
      else {
        const problem = "Every peer is empty, but not all have agreed yet. See their reports";
        await this.#wait(problem, false, FORMING);
      }
    }
  }

  /**
   * Whether this member may propose a new cluster, which cannot form without it. If not, the next
   * survey decides: the peers may just have formed the cluster that an earlier process of this
   * member had agreed to, and taken its first backup.
   *
   * @throws the objection, if that survey finds the peers still empty
   */
  async #mayPropose(): Promise<boolean> {
    if (this.#objection) throw this.#objection;
    if (this.#objection === undefined) {
      this.#objection = await this.#context.objectToNewStore?.() ?? null;
    }
    return this.#objection === null;
  }

  /** Waits until a restored or created one-member cluster may start. */
  async confirmAlone(identity: MemberIdentity): Promise<void> {
    const { own } = this.#context;
    own.setWaiting("prepared", identity);
    while (true) {
      const survey = await this.#survey();
      const step = restoreStep(own.profile(), survey);
      if (step.kind === "start") return;
      await this.#waitFor(step, survey);
    }
  }

  async #survey(): Promise<Survey> {
    const { own, contacts, signal } = this.#context;
    const survey = await contacts.survey(own.profile());
    signal.throwIfAborted();
    return survey;
  }

  #waitFor(wait: Wait, { failures }: Survey): Promise<void> {
    const isMistake = MISTAKES.includes(wait.obstacle) ||
      failures.some(({ isPermanent }) => isPermanent);
    const kind = wait.obstacle === "silence" && !isMistake ? FORMING : undefined;
    return this.#wait(explainWait(wait, failures, this.#context.wording), isMistake, kind);
  }

  async #wait(problem: string, isMistake = false, kind?: string): Promise<void> {
    const { clock, signal, report } = this.#context;
    signal.throwIfAborted();
    if (isMistake || clock.nowMs() - this.#startMs >= REPORT_AFTER_MS) {
      report(`${problem}. This member serves nothing yet`, kind);
    }
    await pause(clock, backoffMs(RETRY, this.#retries++), signal);
  }
}
