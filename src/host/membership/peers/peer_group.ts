/**
 * The option `peers` and the flag `--peers`, with which identical programs form, heal and grow a
 * cluster. A host calls {@linkcode PeerGroup} from the hooks of `Member.open`, and passes it the
 * requests of peers.
 *
 * Processes exchange descriptions of themselves (`messages.ts`, `exchange.ts`) at the URLs that
 * they know (`contacts.ts`). A member with empty storage forms or joins a cluster (`entry_step.ts`,
 * `entrance.ts`), and a restored one waits for its peers (`restore_step.ts`). A running member
 * admits others (`admission_step.ts`, `admit.ts`), and finds those that have moved (`locate.ts`).
 * Timers only pace retries and reports.
 *
 * The `*_step.ts` files and `learned_from_peer.ts` make every decision that safety depends on. They
 * are pure, so that `tests/simulator/peers_search/` can check them in every order of events.
 */
import type { Member } from "../../../backend/member/member.ts";
import type { MemberIdentity } from "../../../backend/member/membership/identity.ts";
import type { Roster } from "../../../backend/member/membership/roster.ts";
import type { Bootstrap, UnusedStorage } from "../../../backend/member/options.ts";
import { assert } from "../../../base/assert.ts";
import { pause } from "../../../platform/wait.ts";
import type { PeerMesh } from "../../../net/peer/peer_mesh.ts";
import { StorageError } from "../../../storage/errors.ts";
import { becomeVoter } from "../promotion.ts";
import { readdress } from "../readdress.ts";
import { copiedStorageMessage, startsEmpty, unusedBootstrapMessage } from "../stored_identity.ts";
import { admit } from "./admit.ts";
import { otherClusterMessage } from "./advice.ts";
import { Contacts } from "./contacts.ts";
import type { GroupContext, RunningContext } from "./context.ts";
import { Entrance } from "./entrance.ts";
import { Exchange } from "./exchange.ts";
import { memberIdFor } from "./ids.ts";
import { locateMembers } from "./locate.ts";
import type { Message } from "./messages.ts";
import { OwnProfile } from "./own_profile.ts";
import type { GroupSettings } from "./settings.ts";
import { untilCounted } from "./until_counted.ts";

/** How often a member checks that the cluster still has its peer URLs, which a peer may remove. */
const URL_CHECK_MS = 2_000;

/** Runs the `peers` protocol for one member: forms or joins a cluster, and admits other members. */
export class PeerGroup {
  readonly #context: GroupContext;
  readonly #stopped = new AbortController();
  #stored: Pick<RunningContext, "identity" | "roster"> | null = null;
  #running: RunningContext | null = null;
  readonly #tasks: Promise<void>[] = [];

  /**
   * @param cancelled Stops the protocol. A pending `bootstrap` then rejects with the signal's
   * reason.
   */
  constructor(settings: GroupSettings, cancelled: AbortSignal) {
    const signal = AbortSignal.any([this.#stopped.signal, cancelled]);
    const exchange = new Exchange(settings, signal);
    const contacts = new Contacts(settings, exchange, signal);
    const own = new OwnProfile(settings, contacts.list);
    this.#context = { ...settings, signal, exchange, contacts, own };
    const { peers, report, wording } = settings;
    if (typeof peers !== "function" && peers.some((url) => /\s\S/.test(url.trim()))) {
      report(
        `An entry of ${wording.peers} contains a space, and counts as one URL. List each URL ` +
          "separately; in a flag or a variable, separate them with commas",
      );
    }
  }

  /**
   * Forms or joins a cluster for a member with empty storage. It waits for peers without a timeout.
   */
  bootstrap(storage: UnusedStorage): Promise<Bootstrap> {
    return new Entrance(this.#context).enter(storage);
  }

  /**
   * Checks that storage prepared for a new cluster, for example by a restore, may start it.
   *
   * @param onWait Called before it waits for peers.
   * @throws {StorageError} if the storage would start an empty cluster that the peers have not
   * agreed on
   */
  async checkBootstrap(identity: MemberIdentity, onWait?: () => void): Promise<void> {
    if (await startsEmpty(identity)) {
      throw new StorageError(unusedBootstrapMessage(this.#context.wording.peers));
    }
    this.#checkCluster(identity);
    if (identity.initialMembers.length !== 1) return;
    this.#checkName(identity, identity.initialMembers[0].name);
    onWait?.();
    await new Entrance(this.#context).confirmAlone(identity);
  }

  /**
   * Checks that the storage belongs to this member. Call it from `MemberOptions.connect`.
   *
   * @throws {StorageError} if the storage belongs to another member or cluster
   */
  checkStorage(identity: MemberIdentity, roster: Roster): void {
    this.#checkName(identity, roster.get(identity.memberId)?.name ?? "");
    this.#checkCluster(identity);
    this.#stored = { identity, roster };
  }

  /**
   * Starts the background tasks. If one fails, the member stops with its error.
   *
   * @returns Null for a voter, which may serve at once. Otherwise it resolves with true once the
   * member is a voter, or with false if it stops first.
   */
  start(member: Member, mesh: PeerMesh): Promise<boolean> | null {
    assert(this.#stored !== null, "A member must check its storage before it starts");
    const context = this.#running = { ...this.#context, ...this.#stored, member, mesh };
    const { identity, roster, own, signal } = context;
    own.setRunning(member, identity, roster);
    member.closed.then(() => this.#stopped.abort());
    const run = (task: Promise<void>): Promise<void> =>
      task.catch((error) => {
        member.fail(error);
        this.#stopped.abort();
      });
    const promotion = run(becomeVoter(context, context.name));
    this.#tasks.push(promotion, run(locateMembers(context)), run(keepUrls(context)));
    if (roster.isCommittedVoter(member.memberId, member.status().commitIndex)) return null;
    const voting = run(promotion.then(() => untilCounted(context)));
    this.#tasks.push(voting);
    return voting.then(() => !signal.aborted);
  }

  /** Serves a peer's POST request for the member list's path. */
  async serve(request: Request): Promise<Response> {
    const { own, exchange, signal } = this.#context;
    if (!own.isKnown || signal.aborted) return new Response("starting\n", { status: 503 });
    return await exchange.serve(request, (message) => this.#respond(message));
  }

  /** Ends the background tasks, and waits for them. Close the member first. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all(this.#tasks);
  }

  async #respond({ kind, profile }: Message): Promise<Message> {
    const { own, contacts } = this.#context;
    contacts.learnFrom(own.profile(), profile);
    if (kind !== "admit") return { kind: "profile", text: "", profile: own.profile() };
    if (this.#running === null) {
      return { kind: "refused", text: "it has no cluster", profile: own.profile() };
    }
    return { ...await admit(this.#running, profile), profile: own.profile() };
  }

  #checkCluster({ clusterId }: MemberIdentity): void {
    const { clusterId: pinnedId, wording } = this.#context;
    if (pinnedId === null || pinnedId === clusterId) return;
    throw new StorageError(otherClusterMessage(clusterId, wording));
  }

  /** @param storedName Empty for a learner that has not published its name. */
  #checkName({ memberId, storageIdentity }: MemberIdentity, storedName: string): void {
    const { name } = this.#context;
    if (storedName === name) return;
    if (storedName === "" && memberId === memberIdFor(name, storageIdentity.id)) return;
    throw new StorageError(copiedStorageMessage(storedName, name));
  }
}

async function keepUrls(context: RunningContext): Promise<void> {
  while (!context.signal.aborted) {
    await readdress(context, context.peerUrls);
    await pause(context.clock, URL_CHECK_MS, context.signal);
  }
}
