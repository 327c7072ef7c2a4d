/**
 * Live monitoring for the Overview page. `LiveCluster` polls a `LiveMember` for each member, and
 * the components in this folder show their health, status and metrics.
 */
import { localMemberList } from "../../client/admin/cluster.ts";
import type { ReadReplicaStatus } from "../../host/browser/mod.ts";
import { describeBackups, diagnoseCluster } from "../../client/admin/diagnosis.ts";
import { type Credentials, KvorumError, type Member, type Problem } from "../../client/mod.ts";
import { leaderOf } from "../picture/era.ts";
import type { ClusterListener } from "../picture/moment.ts";
import { LiveMember } from "./live_member.ts";
import { type MemberView, shortNames, viewOf, viewOfOwn } from "./member_view.ts";
import { measure, type Sample } from "./sample.ts";
import type { DashboardSession } from "../session/session.ts";

/** The polling interval, and the interval while the tab is hidden. */
const POLL_MS = 1_000;
const POLL_HIDDEN_MS = 15_000;
/** Five minutes of samples. */
const SAMPLES_MAX = 300;

/** A member that advertises an HTTP client URL. */
interface KnownMember {
  readonly name: string;
  readonly fullName: string;
  readonly live: LiveMember;
}

/** The latest state of a cluster, as its members report it. */
export interface ClusterReport {
  /** The members in name order, followed by this tab's read replica. */
  readonly members: readonly MemberView[];
  /** The names of the members that a page behind a proxy does not poll. */
  readonly unpolled: readonly string[];
  /** The metric samples, oldest first. */
  readonly samples: readonly Sample[];
  /** The cluster's diagnosis. */
  readonly problems: readonly Problem[];
  /** The age of the newest backup in words, or empty if the members take none. */
  readonly backups: string;
}

/** Options of a {@linkcode LiveCluster}. */
export interface LiveClusterOptions {
  /** The URL of the member that served the page. The other members are discovered through it. */
  readonly url: string;
  /** Receives the cluster's states for the visualization. */
  readonly listener: ClusterListener;
  /** Provides the user's credentials. */
  readonly session: DashboardSession;
}

/**
 * Polls each member of a running cluster directly, once a second, so that the page keeps working
 * when the member that served it fails. Below a path it polls that member only: the page is behind
 * a proxy then, and the members advertise addresses in the proxy's network.
 */
export class LiveCluster implements AsyncDisposable {
  readonly #listener: ClusterListener;
  readonly #session: DashboardSession;
  readonly #startMs = performance.now();
  readonly #subscribers = new Set<(report: ClusterReport) => void>();
  /** The member that served the page. It is the only one known until it has listed the others. */
  readonly #first: LiveMember;
  readonly #isProxied: boolean;
  #known = new Map<bigint, KnownMember>();
  #own: ReadReplicaStatus | null = null;
  #isListing = false;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** The term of the last leader seen. Each new leader has a new term. */
  #term = 0;
  #leaderChanges = 0;
  #report: ClusterReport = { members: [], unpolled: [], samples: [], problems: [], backups: "" };

  /** Starts polling. The listener is not called before the first response. */
  constructor({ url, listener, session }: LiveClusterOptions) {
    this.#listener = listener;
    this.#session = session;
    this.#first = new LiveMember([url], session);
    this.#isProxied = new URL(url).pathname !== "/";
    document.addEventListener("visibilitychange", this.#tick);
    this.#tick();
  }

  /** The cluster's ID. Available after the first response. */
  get clusterId(): bigint {
    return this.#first.status!.clusterId;
  }

  /** The members' URLs, reachable ones first. */
  get endpoints(): readonly string[] {
    const all = [...this.#known.values()].map(({ live }) => live);
    return all.toSorted((a, b) => Number(b.isReachable) - Number(a.isReachable))
      .map(({ url }) => url);
  }

  /** A string that changes whenever a member is added, removed or moved. */
  get addresses(): string {
    return Array.from(this.#known.values(), ({ live }) => live.addresses).join();
  }

  /** Records the status of this tab's read replica, or null when it has stopped. */
  setOwn(own: ReadReplicaStatus | null): void {
    this.#own = own;
    this.#publish();
  }

  /** The latest report. */
  get report(): ClusterReport {
    return this.#report;
  }

  /**
   * Calls `listener` with each new report.
   * @returns a function that unsubscribes
   */
  subscribe(listener: (report: ClusterReport) => void): () => void {
    this.#subscribers.add(listener);
    return () => this.#subscribers.delete(listener);
  }

  /** The credentials with which the page calls the members. */
  get credentials(): Pick<Credentials, "token"> {
    return this.#session.credentials;
  }

  /** Stops polling and closes the connections. */
  async [Symbol.asyncDispose](): Promise<void> {
    clearTimeout(this.#timer);
    document.removeEventListener("visibilitychange", this.#tick);
    const live = new Set([this.#first, ...[...this.#known.values()].map(({ live }) => live)]);
    await Promise.all([...live].map((member) => member.close()));
  }

  readonly #tick = (): void => {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(this.#tick, document.hidden ? POLL_HIDDEN_MS : POLL_MS);
    this.#measure();
    if (this.#known.size === 0) this.#poll(this.#first);
    for (const { live } of this.#known.values()) this.#poll(live);
    this.#list();
  };

  async #poll(member: LiveMember): Promise<void> {
    await member.poll();
    const id = member.status?.memberId;
    if (this.#known.size === 0 && id !== undefined) {
      // A learner does not list the members.
      this.#setMembers([{ id, name: "", clientUrls: [] }]);
      await this.#list();
    }
    this.#publish();
  }

  /** Refreshes the member list from a reachable member. Without one, the known list stays. */
  async #list(): Promise<void> {
    // The member that has applied the most has the newest list.
    const [source] = [...this.#known.values()].map(({ live }) => live)
      .filter(({ isReachable, status }) => isReachable && !status!.isLearner)
      .sort((a, b) => b.status!.raftAppliedIndex - a.status!.raftAppliedIndex);
    if (this.#isListing || source === undefined) return;
    this.#isListing = true;
    try {
      // Not linearizable, because the list is needed most when there is no quorum.
      this.#setMembers(await localMemberList(source.client, { deadlineMs: POLL_MS }));
    } catch (error) {
      // The member has just become unreachable, which its own status request reports.
      if (!(error instanceof KvorumError)) throw error;
    } finally {
      this.#isListing = false;
    }
    for (const { live } of this.#known.values()) if (live.isReachable === null) this.#poll(live);
  }

  #setMembers(members: readonly Pick<Member, "id" | "name" | "clientUrls">[]): void {
    const names = shortNames(members);
    const before = this.#known;
    this.#known = new Map();
    const byName = (a: { id: bigint }, b: { id: bigint }) =>
      names.get(a.id)!.localeCompare(names.get(b.id)!, "en", { numeric: true });
    const unpolled: string[] = [];
    for (const { id, name, clientUrls } of members.toSorted(byName)) {
      if (this.#isProxied && id !== this.#first.status?.memberId) {
        unpolled.push(name || names.get(id)!);
        continue;
      }
      const urls = clientUrls.filter((url) => url.startsWith("http")).map(asThisPage);
      const old = id === this.#first.status?.memberId ? this.#first : before.get(id)?.live;
      const stays = old === this.#first || old?.addresses === urls.join();
      // A member that has not started yet has no client URL.
      if (!stays && urls.length === 0) continue;
      this.#known.set(id, {
        name: names.get(id)!,
        fullName: name || names.get(id)!,
        live: stays ? old! : new LiveMember(urls, this.#session),
      });
    }
    this.#report = { ...this.#report, unpolled };
    this.#session.endpoints = this.endpoints;
    const kept = new Set([...this.#known.values()].map(({ live }) => live));
    for (const { live } of before.values()) if (!kept.has(live)) live.close();
  }

  #publish(): void {
    const known = [...this.#known.values()];
    const isFirst = this.#report.members.length === 0;
    // The first report waits for all members, so that none of them shows up as just added.
    if (isFirst && (known.length === 0 || known.some(({ live }) => live.isReachable === null))) {
      return;
    }
    const names = new Map([...this.#known].map(([id, { name }]) => [id, name]));
    const views = known.map((member) => viewOf(member, member.live, names));
    const leader = leaderOf({ replicas: views });
    for (const [i, view] of views.entries()) {
      if (view.state !== "running" || view.role !== "leader" || view === leader) continue;
      // A newer term has replaced this leader. Its pending request will show whether it is up.
      if (known[i].live.isPolling) return;
      views[i] = { ...view, role: "follower" };
    }
    if (this.#own !== null) views.push(viewOfOwn(this.#own, views));
    if (leader !== null && leader.term !== this.#term) {
      if (this.#term !== 0) this.#leaderChanges++;
      this.#term = leader.term;
    }
    // Behind a proxy the leader may be unknown, and the serving member has the newest index.
    const newest = leader ?? (this.#isProxied ? views[0] : null);
    const members = views.map((member) => ({
      ...member,
      // The members respond at different times, so one can appear ahead of the leader.
      lagEntries: Math.max(0, (newest?.commitIndex ?? 0) - member.appliedIndex),
    }));
    const reports = [...this.#known].filter(([, { live }]) => live.isReachable !== null)
      .map(([memberId, { live: { url, isReachable, status, error } }]) => ({
        url,
        memberId,
        status: isReachable ? status : null,
        error,
      }));
    const [problems, backups] = [diagnoseCluster(reports), describeBackups(reports)];
    this.#report = { ...this.#report, members, problems, backups };
    const atMs = performance.now() - this.#startMs;
    this.#listener.onMoment({ atMs, replicas: members, links: [] });
    for (const listener of this.#subscribers) listener(this.#report);
  }

  /** Appends a sample of the members' metrics. */
  #measure(): void {
    const scrapes = [...this.#known.values()].flatMap(({ live }) => live.scrapes ?? []);
    const { members, samples } = this.#report;
    // An outage gets samples too, or the page would show the last figures as current.
    if (scrapes.length === 0 && samples.length === 0) return;
    const running = members.filter(({ state }) => state === "running");
    // Only the short names are sure to be unique.
    const areUnique = new Set(members.map(({ fullName }) => fullName)).size === members.length;
    const sample: Sample = {
      ...measure(scrapes),
      atMs: Date.now(),
      leaderChanges: this.#leaderChanges,
      lag: new Map(running.map((it) => [areUnique ? it.fullName : it.name, it.lagEntries])),
    };
    this.#report = { ...this.#report, samples: [...samples.slice(1 - SAMPLES_MAX), sample] };
  }
}

/** Upgrades a URL to HTTPS on an HTTPS page, which may not connect to plain HTTP. */
function asThisPage(url: string): string {
  return location.protocol === "https:" ? url.replace(/^http:/, "https:") : url;
}
