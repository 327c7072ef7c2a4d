import { formatId, type MemberId, NO_MEMBER } from "../../base/ids.ts";
import type { MemberEvent } from "../../backend/status.ts";
import type { MembersTable } from "../../core/state_machine/members.ts";
import { Counter, gauges, type Metric } from "./metric.ts";

/** Metrics derived from a member's events. */
export class EventMetrics {
  readonly #leaderChanges = new Counter(
    "etcd_server_leader_changes_seen_total",
    "Leader changes seen by this member.",
  );
  readonly #snapshotsSaved = new Counter(
    "kvorum_snapshots_saved_total",
    "Snapshots saved to disk.",
  );
  readonly #snapshotsInstalled = new Counter(
    "kvorum_snapshots_installed_total",
    "Snapshots received from a leader.",
  );
  readonly #slowLeaders = new Counter(
    "kvorum_slow_leader_replacements_total",
    "Times that this member left a leader whose links were much slower than its followers'.",
  );
  readonly #counters = [
    this.#leaderChanges,
    this.#snapshotsSaved,
    this.#snapshotsInstalled,
    this.#slowLeaders,
  ];
  /** As in etcd, a lost peer keeps its series, so that an alert can compare it with 0. */
  readonly #peers = new Map<MemberId, 0 | 1>();
  #leader: MemberId = NO_MEMBER;

  constructor() {
    for (const counter of this.#counters) counter.cell();
  }

  /** The metrics to register. */
  metrics(self: MemberId, members: MembersTable): readonly Metric[] {
    const Local = formatId(self);
    const peers = gauges(
      "etcd_network_active_peers",
      "For each peer that has been connected, 1 if it still is, otherwise 0.",
      () =>
        [...this.#peers].filter(([peer, active]) => active === 1 || members.get(peer) !== undefined)
          .map(([peer, active]) => [{ Local, Remote: formatId(peer) }, active]),
    );
    const voters = gauges(
      "kvorum_voter_connected",
      "For each other voter, 1 if it is connected to this member, otherwise 0.",
      () =>
        members.list().filter(({ id, isLearner }) => id !== self && !isLearner)
          .map(({ id, name }) => [{ voter: name || formatId(id) }, this.#peers.get(id) ?? 0]),
    );
    return [...this.#counters, peers, voters];
  }

  /** Updates the metrics for an event. */
  onEvent(event: MemberEvent): void {
    switch (event.type) {
      case "leader":
        if (event.leader !== NO_MEMBER && event.leader !== this.#leader) {
          this.#leader = event.leader;
          this.#leaderChanges.cell().value++;
        }
        return;
      case "peerConnected":
        this.#peers.set(event.peer, 1);
        return;
      case "peerDisconnected":
        this.#peers.set(event.peer, 0);
        return;
      case "slowLeader":
        this.#slowLeaders.cell().value++;
        return;
      case "snapshotSaved":
        this.#snapshotsSaved.cell().value++;
        return;
      case "snapshotInstalled":
        this.#snapshotsInstalled.cell().value++;
        return;
    }
  }
}
