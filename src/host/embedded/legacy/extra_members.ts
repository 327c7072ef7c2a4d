import type { InitialMember } from "../../../backend/member/membership/identity.ts";
import type { MemberId } from "../../../base/ids.ts";
import { pause } from "../../../platform/wait.ts";
import { CloseCode } from "../../../net/peer/close_code.ts";
import type { TransportEvent } from "../../../net/peer/transport_event.ts";
import { warnOnce } from "../../../platform/warnings.ts";
import { DIAL_WAIT_MS } from "../../membership/legacy/first_start.ts";
import type { GuardContext } from "./context.ts";

/** How often the extra members are asked for their cluster. */
const POLL_MS = 1_000;

/**
 * Watches the entries of the option `members` that the stored cluster has never had.
 *
 * Safety: the program takes them for members of this cluster. If they run as another one, its
 * clients use two stores, and a lock can have a holder in each.
 */
export class ExtraMembers {
  readonly #context: GuardContext;
  readonly #listed: readonly InitialMember[];
  /** The listed members that have connected as another cluster since they were last asked. */
  readonly #foreign = new Set<MemberId>();
  /** Those that have done so and still run. A member that dials others has no quorum alone. */
  readonly #runningForeign = new Set<MemberId>();

  constructor(context: GuardContext, listed: readonly InitialMember[]) {
    this.#context = context;
    this.#listed = listed;
  }

  /** Notes the refusals of listed members, which are the only evidence if they serve no list. */
  onEvent(event: TransportEvent): void {
    if (event.type !== "refused" || event.code !== CloseCode.WrongCluster) return;
    if (!this.#listed.some(({ id }) => id === event.peer)) return;
    this.#foreign.add(event.peer);
    this.#runningForeign.add(event.peer);
  }

  /**
   * Resolves once none is left or the member stops.
   * @throws {Error} if one runs as another cluster
   */
  async watch(): Promise<void> {
    const { clock, signal } = this.#context;
    for (const { name } of this.#extra()) {
      warnOnce(
        `The option members lists ${
          JSON.stringify(name)
        }, but the stored cluster has no such member. ` +
          "The list only starts a cluster: open a new member with the option join",
      );
    }
    while (!signal.aborted && this.#extra().length > 0) {
      await Promise.all(this.#extra().map((member) => this.#check(member)));
      await pause(clock, POLL_MS, signal);
    }
  }

  #extra(): InitialMember[] {
    const { roster } = this.#context;
    const known = roster.list();
    return this.#listed.filter(({ id, name }) =>
      !roster.wasRemoved(id) && !known.some((member) => member.id === id || member.name === name)
    );
  }

  async #check({ id, name, peerUrls }: InitialMember): Promise<void> {
    const { identity, requestList, clock, signal } = this.#context;
    const wasRefused = this.#foreign.delete(id);
    const isOtherCluster = async (): Promise<boolean> => {
      const response = await requestList(peerUrls);
      if (response === "unreachable") this.#runningForeign.delete(id);
      if (response === "not served") {
        return wasRefused && this.#runningForeign.size > 1;
      }
      if (typeof response === "string") return false;
      // A member that `forceNewCluster` has dropped may return, but it has no quorum.
      return response.clusterId !== identity.clusterId && response.hasLeader !== false;
    };
    if (!await isOtherCluster()) return;
    // Members that started without this one stop once they reach it. The older data should keep
    // serving.
    await pause(clock, 2 * DIAL_WAIT_MS, signal);
    if (signal.aborted || !await isOtherCluster()) return;
    throw new Error(
      `The option members lists ${
        JSON.stringify(name)
      }, which runs as another cluster. Choose the ` +
        "cluster whose data to keep. Stop the other one's members, delete their storage, and open " +
        "them with the option join",
    );
  }
}
