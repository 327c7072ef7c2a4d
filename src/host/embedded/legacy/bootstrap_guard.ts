import type { MemberId } from "../../../base/ids.ts";
import { pause } from "../../../platform/wait.ts";
import { CloseCode } from "../../../net/peer/close_code.ts";
import type { TransportEvent } from "../../../net/peer/transport_event.ts";
import { conflictWith, DIAL_WAIT_MS } from "../../membership/legacy/first_start.ts";
import { stopError, type StopReason } from "./advice.ts";
import { describePeer } from "../cluster/context.ts";
import type { GuardContext } from "./context.ts";

/**
 * Keeps a member that started without data from forming a second cluster.
 *
 * A server asks its peers before it opens. An embedded member cannot, because its program listens
 * only after `open`. So it connects to its peers as usual, but takes no part in Raft until each has
 * admitted it or a short wait has passed. A peer that shows a conflict, then or later, stops it.
 *
 * Invariant: only a peer that has never started in this member's history can show a conflict. Once
 * all members have started, no refusal stops any of them.
 */
export class BootstrapGuard {
  readonly #context: GuardContext;
  readonly #hasPeerUrls: boolean;
  /** The initial members that have not admitted this one yet. */
  readonly #awaited: Set<MemberId>;
  readonly #admitted = new AbortController();
  /** The refusals that are being checked. */
  readonly #checks = new Set<Promise<unknown>>();
  #isHolding = false;

  /** @param peerUrls The option of that name. */
  constructor(context: GuardContext, peerUrls: readonly string[]) {
    const { initialMembers, memberId } = context.identity;
    this.#context = context;
    this.#hasPeerUrls = peerUrls.length > 0;
    this.#awaited = new Set(initialMembers.map(({ id }) => id).filter((id) => id !== memberId));
  }

  /** Whether the member is new, and has not been allowed to take part yet. */
  get isHolding(): boolean {
    return this.#isHolding;
  }

  /** Resolves when the member may take part in Raft, or returns null if no peer could object. */
  hold(isFirstStart: boolean): Promise<void> | null {
    const members = this.#context.roster.list();
    // Safety: a single member needs no vote. If a peer stopped it, each restart would acknowledge
    // writes until that peer dials again.
    const mayBeExpected = members.length === 1 && this.#hasPeerUrls;
    this.#isHolding = isFirstStart &&
      (mayBeExpected || members.length > 1 || members[0].peerUrls.length > 0);
    return this.#isHolding || mayBeExpected ? this.#waitForPeers() : null;
  }

  /** Stops the member if a peer's refusal shows a conflict. */
  onEvent(event: TransportEvent): void {
    if (event.type === "connected") {
      if (this.#awaited.delete(event.peer) && this.#awaited.size === 0) this.#admitted.abort();
    } else if (["refused", "refusedBy", "dialFailed"].includes(event.type) && "peer" in event) {
      const { identity, roster } = this.#context;
      const check = this.#reasonToStop(event, event.peer).then((reason) => {
        if (reason === null) return void this.#checks.delete(check);
        throw stopError(reason, identity.memberId, describePeer(roster, event.peer));
      });
      this.#checks.add(check);
      this.#context.run(() => check);
    }
  }

  async #waitForPeers(): Promise<void> {
    const { clock, signal } = this.#context;
    await pause(clock, DIAL_WAIT_MS, AbortSignal.any([signal, this.#admitted.signal]));
    await Promise.all(this.#checks);
    this.#isHolding = false;
  }

  async #reasonToStop(event: TransportEvent, id: MemberId): Promise<StopReason | null> {
    const { identity, roster, requestList } = this.#context;
    const peer = roster.get(id);
    const wasHolding = this.#isHolding;
    const code = "code" in event ? event.code : null;
    const isOtherStorage = event.type === "refusedBy" && code === CloseCode.WrongStorage;
    if (peer === undefined) {
      // The first member of a cluster that has grown has no option that names the others.
      const isAlone = roster.list().length === 1;
      // The peer may also have replaced an initial member.
      const lacksMember = [...this.#awaited].some((id) => roster.get(id)?.instanceId.length === 0);
      if (isOtherStorage && (isAlone || lacksMember)) return "lost data";
      return isAlone && wasHolding ? "expected" : null;
    }
    if (peer.isLearner || peer.instanceId.length > 0) return null;
    if (isOtherStorage) return "lost data";
    if (!this.#awaited.has(id)) return null;
    if (event.type === "refusedBy" && code === CloseCode.RemovedMember) return "removed";

    // A WebSocket hides why its upgrade failed, and a refusal does not say which cluster is older.
    const isOtherCluster = code === CloseCode.WrongCluster;
    if (code === null && !wasHolding) return null;
    const response = await requestList(peer.peerUrls);
    if (typeof response !== "string") {
      const isEmpty = wasHolding && !await this.#context.hasWrites();
      const conflict = conflictWith(response, identity, isEmpty);
      // After the wait, its own cluster may list this member as started with the present storage.
      const mayBeOwnStart = !wasHolding && response.clusterId === identity.clusterId;
      return conflict === "lost data" && mayBeOwnStart ? null : conflict;
    }
    if (!wasHolding || response === "no data") return null;
    if (response === "wrong secret") return response;
    return isOtherCluster ? "other cluster" : null;
  }
}
