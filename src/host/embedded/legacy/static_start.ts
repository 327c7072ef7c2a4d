/**
 * Starts a member without the option `peers`: alone, or by the options `members` and `join` of
 * releases up to 0.8.0. Members on message ports start this way too. This folder holds the delays
 * and heuristics that keep those options from starting a second cluster.
 */
import type { Member } from "../../../backend/member/member.ts";
import type { InitialMember, MemberIdentity } from "../../../backend/member/membership/identity.ts";
import { StorageError } from "../../../storage/errors.ts";
import { checkCopy } from "../../membership/legacy/copied_storage.ts";
import { conflictWith } from "../../membership/legacy/first_start.ts";
import { hasWrites, respondWithoutData } from "../../membership/member_list.ts";
import { becomeVoter } from "../../membership/promotion.ts";
import { readdress } from "../../membership/readdress.ts";
import { startsEmpty, unusedBootstrapMessage } from "../../membership/stored_identity.ts";
import { embeddedBootstrap } from "../bootstrap.ts";
import type { Peers, PeerSettings } from "../cluster/peers.ts";
import type { StartMode } from "../cluster/start_mode.ts";
import { type EmbeddedOptions, ownPeerUrls } from "../options.ts";
import { BootstrapGuard } from "./bootstrap_guard.ts";
import type { GuardContext } from "./context.ts";
import { ExtraMembers } from "./extra_members.ts";
import { Joiner } from "./joiner.ts";
import { requestList } from "./list_request.ts";

/** The log index that a joiner's list counts as. Its first snapshot then replaces the list. */
const JOIN_LIST_INDEX = 1;

/** The startup steps of a member without the option `peers`. */
export class StaticStart implements StartMode {
  readonly hooks: StartMode["hooks"];
  readonly waitsForPeers: Promise<void> = new Promise(() => {});
  readonly #options: EmbeddedOptions;
  readonly #settings: PeerSettings;
  /** The entries of the option `members`. */
  readonly #listed: readonly InitialMember[];
  readonly #joiner: Joiner | null;
  #guard: BootstrapGuard | null = null;
  #copyCheck: Promise<void> | null = null;
  #member: Member | null = null;

  private constructor(
    options: EmbeddedOptions,
    settings: PeerSettings,
    listed: readonly InitialMember[],
  ) {
    const self = { ...settings, peerUrls: ownPeerUrls(options) ?? [] };
    this.#options = options;
    this.#settings = settings;
    this.#listed = listed;
    this.#joiner = options.join === undefined ? null : new Joiner(options.join, self);
    this.hooks = {
      bootstrap: () => this.#joiner?.add() ?? embeddedBootstrap(options),
      checkBootstrap: (identity) => this.#checkBootstrap(identity),
      holdStart: (isFirst) => this.#hold(isFirst),
    };
  }

  /** @throws {TypeError} if the member list is invalid */
  static async create(options: EmbeddedOptions, settings: PeerSettings): Promise<StaticStart> {
    const listed = options.members && (await embeddedBootstrap(options)).initialMembers;
    return new StaticStart(options, settings, listed ?? []);
  }

  attach(peers: Peers): void {
    const { secret, clock } = this.#settings;
    const context: GuardContext = {
      ...peers.context,
      hasWrites: () => peers.member.then(hasWrites),
      requestList: (urls) => requestList(urls, secret, clock, context.signal),
    };
    this.#copyCheck = this.#checkCopy(context);
    this.#guard = new BootstrapGuard(context, this.#options.peerUrls ?? []);
    const extraMembers = new ExtraMembers(context, this.#listed);
    peers.observers.push(this.#guard, extraMembers);
    context.run(async () => {
      if (await (await peers.member).ready) await extraMembers.watch();
    });
  }

  start(member: Member, { mesh, context: { roster, signal, run } }: Peers): null {
    const { name, report } = this.#settings;
    const { peerUrls } = this.#options;
    const joiner = this.#joiner;
    const context = { ...this.#settings, member, signal };
    this.#member = member;
    if (peerUrls !== undefined) run(() => readdress(context, peerUrls));
    if (joiner !== null) {
      const connectToList = (): void => {
        roster.merge(joiner.members, JOIN_LIST_INDEX);
        mesh.setPeers(roster.addresses());
      };
      connectToList();
      run(() => joiner.followList(member, signal, connectToList, report));
      run(() => becomeVoter(context, name));
    } else if (!roster.hasTable) {
      report(
        "This member has not finished joining its cluster: open it with the option join again",
      );
    }
    return null;
  }

  respond(request: Request, isPeer: boolean): Promise<Response> | null {
    const member = this.#member;
    if (member === null || request.method === "POST") return null;
    // A member that has never had a leader must not keep the others from starting their cluster.
    const isEmpty = isPeer ? this.#guard?.isHolding && !hasWrites(member) : member.term === 0;
    return isEmpty ? respondWithoutData() : null;
  }

  async #checkBootstrap(identity: MemberIdentity): Promise<void> {
    if (this.#joiner === null) return rejectLongerList(identity, this.#listed);
    if (await startsEmpty(identity) && !await this.#isAwaited(identity)) {
      throw new StorageError(unusedBootstrapMessage("the option join"));
    }
  }

  /**
   * Whether the cluster of this identity already has a leader, and has never seen this member.
   *
   * Safety: a peer without a leader may be empty or outdated. This member's vote could then elect
   * it, and the cluster would serve without its acknowledged writes.
   */
  async #isAwaited(identity: MemberIdentity): Promise<boolean> {
    const { secret, clock } = this.#settings;
    // The program cannot close the member before `open` returns, so this signal never aborts.
    const { signal } = new AbortController();
    const others = identity.initialMembers.filter(({ id }) => id !== identity.memberId);
    const requests = others.map(({ peerUrls }) => requestList(peerUrls, secret, clock, signal));
    const lists = (await Promise.all(requests)).filter((list) => typeof list !== "string");
    return lists.some(({ clusterId, hasLeader }) =>
      clusterId === identity.clusterId && hasLeader
    ) &&
      lists.every((list) => conflictWith(list, identity, true) === null);
  }

  #checkCopy({ identity, roster, requestList }: GuardContext): Promise<void> | null {
    return checkCopy({
      identity,
      roster,
      name: this.#settings.name,
      peerUrls: ownPeerUrls(this.#options) ?? [],
      joins: this.#joiner !== null,
      requestList: (url) => requestList([url]),
      warn: this.#settings.report,
    });
  }

  #hold(isFirst: boolean): Promise<void> | null {
    const guarded = this.#guard?.hold(isFirst) ?? null;
    if (this.#copyCheck === null) return guarded;
    return Promise.all([this.#copyCheck, guarded]).then(() => {});
  }
}

/** Safety: members that were each restored alone would run as separate clusters. */
function rejectLongerList(
  { initialMembers }: MemberIdentity,
  listed: readonly InitialMember[],
): void {
  if (initialMembers.length !== 1 || listed.length <= 1) return;
  throw new Error(
    `The storage was prepared for a cluster of one member, but the option members lists ${listed.length}. ` +
      "Delete it and pass the same members to restoreMember, or omit members and let the others join",
  );
}
