import { leaderOf, type Moment } from "../../src/dashboard/picture/mod.ts";
import type { Playground } from "./playground.ts";
import type { OnWrite } from "./writes.ts";

/** One step of the tour. It is done once the cluster has shown the behaviour it describes. */
interface Lesson {
  readonly title: string;
  /** What the user should do; empty if watching is enough. */
  readonly task: string;
  /** The explanation of what happens. */
  readonly why: string;
  /** Whether an application uses the cluster during this step. */
  readonly showsApplication?: boolean;
  /**
   * Whether the step is about a read replica. Its panel then has the buttons, and decides when it
   * is done.
   */
  readonly showsReplica?: boolean;
  /** The text of the button that calls `act`, in place of "Do it for me". */
  readonly actLabel?: string;
  /** Does the task for the user. */
  readonly act?: (playground: Playground, now: Moment, write: OnWrite) => void | Promise<void>;
  /** Whether the fault that the lesson explains is present. The lesson begins once it is. */
  readonly cause?: (now: Moment) => boolean;
  /** Replaces `task` until then, if that task does not produce the cause. */
  readonly firstTask?: string;
  /** Whether the expected change has happened since the lesson began. */
  readonly isDone?: (began: Moment, now: Moment) => boolean;
}

/** What an application gets, and then how Raft provides it. Ref: Ongaro's thesis, chapter 3. */
export const LESSONS: readonly Lesson[] = [
  {
    title: "A lock survives a crash",
    task:
      "Five real members run in this page. Once the lock is held, kill the leader, the filled circle.",
    why: "The leader died, and the application kept its lock: a majority had stored it.",
    showsApplication: true,
    actLabel: "Kill the leader",
    act: (playground, now) => {
      const leader = leaderOf(now);
      if (leader !== null) playground.kill(leader.name);
    },
    isDone: (began, now) =>
      // A stopped member keeps the role that it had.
      now.replicas.some(({ state, role, term }) =>
        state === "stopped" && role === "leader" && term >= newestTerm(began) &&
        term < (leaderOf(now)?.term ?? 0)
      ),
  },
  {
    title: "Leader election",
    task: "",
    why: "Each circle is a member with its own storage, running in your browser. When heartbeats " +
      "stop, a member with every committed entry wins three of the five votes, and leads a new " +
      "term. Each term has its own colour.",
    isDone: (_began, now) => leaderOf(now) !== null,
  },
  {
    title: "Restart the old leader",
    task: "Start the member that you killed.",
    why: "It has recovered from disk, and its log matches the leader's again.",
    cause: (now) => now.replicas.some(({ state }) => state === "stopped"),
    firstTask: "Every member is running. Kill one, and then start it.",
    act: (playground, now) => {
      for (const { name, state } of now.replicas) if (state === "stopped") playground.start(name);
    },
    isDone: (_began, now) => isConverged(now),
  },
  {
    title: "Replicate a write",
    task: "Write a key through any member.",
    why: "The leader sends the entry to all followers. Once three of five have it on disk, it is " +
      "committed and the client gets its response.",
    act: async (_playground, now, write) => {
      const name = (leaderOf(now) ?? running(now)[0])?.name;
      if (name !== undefined) await write(name, "greeting", "hello");
    },
    isDone: (began, now) =>
      running(now).length > 0 &&
      running(now).every(({ revision }) => revision > newestRevision(began)),
  },
  {
    title: "Partition the network",
    task: "Draw a line that separates the leader and one follower from the rest.",
    why: "A minority is not a quorum, so the old leader could not commit and stepped down. The " +
      "majority elected a new leader, and keeps accepting writes.",
    cause: (now) => {
      const leader = leaderOf(now)?.name ?? "";
      const cuts = now.links.filter(({ between, isCut }) => isCut && between.includes(leader));
      return cuts.length > now.replicas.length / 2;
    },
    act: (playground, now) => {
      const leader = leaderOf(now);
      const other = running(now).find(({ name }) => name !== leader?.name);
      if (leader !== null && other !== undefined) playground.split([leader.name, other.name]);
    },
    isDone: (began, now) =>
      isPartitioned(now) && (leaderOf(now)?.term ?? 0) > newestTerm(began) &&
      running(now).some(({ name, role }) => name === leaderOf(began)?.name && role !== "leader"),
  },
  {
    title: "Heal the partition",
    task: "Press Heal all links.",
    why: "All members know the newest term, and all logs match again. The leader overwrites any " +
      "entry that a minority could not commit.",
    cause: isPartitioned,
    firstTask: "No link is cut. Cut some, and then press Heal all links.",
    act: (playground) => playground.healAll(),
    isDone: (_began, now) => !isPartitioned(now) && isConverged(now),
  },
  {
    title: "Read offline",
    task: "This page keeps a replica of one key. Cut it off, change the key, and reconnect.",
    why:
      "Offline, the replica served its last copy. Then it fetched the change that it had missed.",
    showsReplica: true,
  },
];

function running({ replicas }: Moment): Moment["replicas"] {
  return replicas.filter(({ state }) => state === "running");
}

function isPartitioned({ links }: Moment): boolean {
  return links.some(({ isCut }) => isCut);
}

function newestTerm({ replicas }: Moment): number {
  return Math.max(...replicas.map(({ term }) => term));
}

function newestRevision({ replicas }: Moment): number {
  return Math.max(...replicas.map(({ revision }) => revision));
}

/** Whether all members are running and caught up with the leader. */
function isConverged(now: Moment): boolean {
  const leader = leaderOf(now);
  return leader !== null &&
    now.replicas.every(({ state, term, commitIndex }) =>
      state === "running" && term === leader.term && commitIndex === leader.commitIndex
    );
}
