/**
 * Starts a member without the option `peers`: alone, or by the options `members` and `join` of
 * releases up to 0.8.0. Members on message ports start this way too. This folder holds the waits
 * and guesses that keep those options from starting a second cluster.
 */
import type { Member } from "../../../backend/member/member.ts";
import type { InitialMember, MemberIdentity } from "../../../backend/member/membership/identity.ts";
import { StorageError } from "../../../storage/errors.ts";
import { hasWrites, respondWithoutData } from "../../membership/member_list.ts";
import { becomeVoter } from "../../membership/promotion.ts";
import { readdress } from "../../membership/readdress.ts";
import {
  copiedStorageMessage,
  isOtherMachine,
  startsEmpty,
  unusedBootstrapMessage,
} from "../../membership/stored_identity.ts";
import { embeddedBootstrap } from "../bootstrap.ts";
import type { ClusterContext } from "../cluster/context.ts";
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

/** The start of a member without the option `peers`. */
export class StaticStart implements StartMode {
  readonly hooks: StartMode["hooks"];
  readonly waitsForPeers: Promise<void> = new Promise(() => {});
  readonly #options: EmbeddedOptions;
  readonly #settings: PeerSettings;
  /** The entries of the option `members`. */
  readonly #listed: readonly InitialMember[];
  readonly #joiner: Joiner | null;
  #guard: BootstrapGuard | null = null;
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
      holdStart: (isFirst) => this.#guard?.hold(isFirst) ?? null,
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
    this.#rejectCopy(context);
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
    if (await startsEmpty(identity)) {
      throw new StorageError(unusedBootstrapMessage("the option join"));
    }
  }

  /** These options may rename a member or move it. Only both at once show a copy. */
  #rejectCopy({ identity, roster }: ClusterContext): void {
    const { name } = this.#settings;
    const stored = roster.get(identity.memberId);
    const peerUrls = ownPeerUrls(this.#options) ?? [];
    if (stored === undefined || !isOtherMachine(stored, name, peerUrls)) return;
    const members = roster.list();
    const hasMoved = members.length > 1 && peerUrls.length > 0;
    if (hasMoved || this.#joiner !== null || members.some((other) => other.name === name)) {
      throw new StorageError(copiedStorageMessage(stored.name, name));
    }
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
