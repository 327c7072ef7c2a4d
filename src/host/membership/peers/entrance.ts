import type { MemberIdentity } from "../../../backend/member/membership/identity.ts";
import type { Bootstrap, UnusedStorage } from "../../../backend/member/options.ts";
import { backoffMs } from "../../../base/backoff.ts";
import { pause } from "../../../platform/wait.ts";
import { explainObstacle, withFailures } from "./advice.ts";
import type { GroupContext } from "./context.ts";
import { entryStep, type Obstacle } from "./entry_step.ts";
import { memberIdFor } from "./ids.ts";
import { NO_CLUSTER } from "./messages.ts";

const RETRY = { minMs: 50, maxMs: 1_000 };
/**
 * Waiting is reported only after this long, because members that start together need time to find
 * each other.
 */
const REPORT_AFTER_MS = 5_000;
const MISTAKES: readonly Obstacle[] = ["two clusters", "other list", "same name"];

/**
 * Delays a member's first start until its peers allow it. Both public methods throw the signal's
 * reason when it aborts.
 */
export class Entrance {
  readonly #context: GroupContext;
  readonly #startMs: number;
  #retries = 0;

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
    const { own, contacts, exchange, signal, wording } = this.#context;
    own.setWaiting("empty", { ...identity, clusterId: NO_CLUSTER });
    while (true) {
      const survey = await contacts.survey(own.profile());
      signal.throwIfAborted();
      for (const { members } of survey.profiles.values()) {
        contacts.learn(members.flatMap(({ peerUrls }) => peerUrls));
      }
      const step = entryStep(own.profile(), survey);
      const clusterId = step.kind === "wait" ? NO_CLUSTER : step.clusterId;
      if (clusterId !== own.profile().clusterId) this.#retries = 0;
      own.setWaiting("empty", { ...identity, clusterId });
      if (step.kind === "form") return { clusterId, initialMembers: step.founders };
      if (step.kind === "join") {
        const { kind, text } = await exchange.request(step.url, "admit", own.profile());
        if (kind === "admitted") return { clusterId, initialMembers: [] };
        if (kind === "used") return kind;
        if (kind !== "progress") await this.#wait(`${step.url} has not admitted it: ${text}`);
      } else if (step.kind === "wait") {
        const { failures } = survey;
        await this.#wait(
          withFailures(explainObstacle(step.obstacle, step.urls, wording), failures),
          MISTAKES.includes(step.obstacle) || failures.some(({ isPermanent }) => isPermanent),
        );
      } else {
        await this.#wait("every peer is empty, but not all have agreed yet. See their reports");
      }
    }
  }

  /**
   * Waits until every other peer has empty storage, before a restored or created one-member cluster
   * starts.
   *
   * Safety: a one-member cluster needs no other vote, so without this wait it could serve beside
   * the old cluster, or beside a second restore.
   */
  async confirmAlone(identity: MemberIdentity): Promise<void> {
    const { own, contacts, signal } = this.#context;
    own.setWaiting("prepared", identity);
    while (true) {
      const survey = await contacts.survey(own.profile());
      signal.throwIfAborted();
      // A `peers` function may list members that do not exist yet, and may omit others.
      const failures = contacts.list.length > 0 ? survey.failures : [];
      const rivals = [...survey.profiles]
        .filter(([, peer]) => peer.state !== "empty" && peer.clusterId !== identity.clusterId)
        .map(([url]) => `${url} holds another cluster: delete the storage of one of the two`);
      if (rivals.length === 0 && failures.length === 0) return;
      const problem = "its new cluster starts only when every other peer says that it is empty";
      await this.#wait(withFailures([problem, ...rivals.sort()].join(". "), failures));
    }
  }

  async #wait(problem: string, isMistake = false): Promise<void> {
    const { clock, signal, report } = this.#context;
    signal.throwIfAborted();
    if (isMistake || clock.nowMs() - this.#startMs >= REPORT_AFTER_MS) {
      report(`This member serves nothing yet, because ${problem}`);
    }
    await pause(clock, backoffMs(RETRY, this.#retries++), signal);
  }
}
