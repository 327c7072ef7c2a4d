/**
 * An embedded member's life in its cluster. {@linkcode Peers} holds the connections, and runs the other
 * files of this folder in the background: the checks against a second cluster, the rest of a join, a
 * change of address, and the reports of problems.
 */
import type { Member } from "../../../backend/member/member.ts";
import type { InitialMember, MemberIdentity } from "../../../backend/member/membership/identity.ts";
import type { Roster } from "../../../backend/member/membership/roster.ts";
import type { Clock } from "../../../base/clock.ts";
import { type MemberId, NO_MEMBER } from "../../../base/ids.ts";
import type { Prng } from "../../../base/prng.ts";
import { dialWebSocket } from "../../../net/channel/web_socket_channel.ts";
import { PEER_PATH } from "../../../net/peer/hello.ts";
import { PeerMesh } from "../../../net/peer/peer_mesh.ts";
import { Admission } from "../../membership/admission.ts";
import { hasWrites, memberListResponse, respondWithoutData } from "../../membership/member_list.ts";
import type { PeerSecret } from "../../membership/peer_secret.ts";
import { BootstrapGuard } from "./bootstrap_guard.ts";
import type { ClusterContext } from "./context.ts";
import { ExtraMembers } from "./extra_members.ts";
import type { Joiner } from "./joiner.ts";
import { requestList } from "./list_request.ts";
import { PeerProblems } from "./peer_problems.ts";
import { readdress } from "./readdress.ts";

/** The log index that a joiner's list counts as. Its first snapshot then replaces the list. */
const JOIN_LIST_INDEX = 1;

/** The settings of {@linkcode Peers}. */
export interface PeerSettings {
  readonly clock: Clock;
  readonly prng: Prng;
  readonly secret: PeerSecret | null;
  /** The entries of the option `members`. */
  readonly listed: readonly InitialMember[];
  /** The option `peerUrls`. */
  readonly peerUrls: readonly string[] | undefined;
  readonly joiner: Joiner | null;
  readonly onError: (error: Error) => void;
}

/** The peers of one embedded member. */
export class Peers {
  readonly mesh: PeerMesh;
  readonly guard: BootstrapGuard;
  readonly problems: PeerProblems;
  readonly #extraMembers: ExtraMembers;
  readonly #settings: PeerSettings;
  readonly #roster: Roster;
  readonly #stopped = new AbortController();
  readonly #member = Promise.withResolvers<Member>();
  readonly #tasks = new Set<Promise<void>>();

  constructor(identity: MemberIdentity, roster: Roster, settings: PeerSettings) {
    const { clock, prng, secret } = settings;
    const { signal } = this.#stopped;
    const context: ClusterContext = {
      identity,
      roster,
      clock,
      signal,
      hasWrites: () => this.#member.promise.then(hasWrites),
      requestList: (urls) => requestList(urls, secret, clock, signal),
      run: (task) => this.#run(task),
    };
    this.#settings = settings;
    this.#roster = roster;
    this.guard = new BootstrapGuard(context, settings.peerUrls ?? []);
    this.problems = new PeerProblems(context, settings.onError);
    this.#extraMembers = new ExtraMembers(context, settings.listed);
    const admission = new Admission(roster);
    this.mesh = new PeerMesh({
      identity,
      clock,
      prng: prng.fork("peers"),
      dial: (url) => dialWebSocket(url, PEER_PATH, secret ? [secret.credential] : []),
      admit: (hello, isDialled) => admission.check(hello, isDialled),
      onEvent: (event) => {
        for (const part of [this.guard, this.#extraMembers, this.problems]) part.onEvent(event);
      },
    });
  }

  /** Starts the background tasks, once the member runs. */
  start(member: Member): void {
    const { joiner, peerUrls } = this.#settings;
    const { signal } = this.#stopped;
    const report = this.problems.report.bind(this.problems);
    this.#member.resolve(member);
    this.#run(() => this.problems.watch(() => member.leader !== NO_MEMBER));
    this.#run(async () => {
      if (await member.ready) await this.#extraMembers.watch();
    });
    if (peerUrls !== undefined) this.#run(() => readdress(member, peerUrls, signal, report));
    if (joiner !== null) {
      this.#connectToListOf(joiner);
      this.#run(() => joiner.promote(member, signal, () => this.#connectToListOf(joiner), report));
    } else if (!this.#roster.hasTable) {
      report(
        "This member has not finished joining its cluster: open it with the option join again",
      );
    }
  }

  /** Ends the background tasks, and waits for them. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all(this.#tasks);
  }

  /** The ID of the member with this name. */
  idOf(name: string): MemberId | undefined {
    return this.#roster.list().findLast((member) => member.name === name)?.id;
  }

  /** Serves the member list to a peer. */
  async listResponse(): Promise<Response> {
    const member = await this.#member.promise;
    const isEmpty = this.guard.isHolding && !hasWrites(member);
    // A member that has stopped must not count as a second cluster.
    if (isEmpty || this.#stopped.signal.aborted) return await respondWithoutData();
    return memberListResponse(member, this.#roster);
  }

  #connectToListOf({ members }: Joiner): void {
    this.#roster.merge(members, JOIN_LIST_INDEX);
    this.mesh.setPeers(this.#roster.addresses());
  }

  #run(task: () => Promise<void>): void {
    const running: Promise<void> = task()
      .catch(async (error) => (await this.#member.promise).fail(error))
      .finally(() => this.#tasks.delete(running));
    this.#tasks.add(running);
  }
}
