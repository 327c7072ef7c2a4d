import type { Prng } from "../../base/prng.ts";
import { SEGMENT_BYTES, WRITE_UNITS_MAX } from "../../base/limits.ts";
import { SeededPrng } from "../../base/prng.ts";
import type { MachineOptions } from "../../core/state_machine/machine.ts";
import type { RaftOptions, ReadMode } from "../../core/raft/options.ts";
import type { Timing } from "../../backend/member/options.ts";
import { WHOLE_FRAME_BYTES_MAX } from "../../net/peer/peer_limits.ts";

const MEMBERSHIP_KINDS = [
  "addLearner",
  "addVoter",
  "promote",
  "remove",
  "replace",
  "reconfigure",
  "removeThenCrash",
] as const;
const STORAGE_LOSSES = ["wipe", "bitRot"] as const;
/** The kinds of independent fault. */
export const FAULT_KINDS = [
  "loss",
  "delay",
  "partition",
  "oneWay",
  "isolateLeader",
  "partialPartition",
  "crash",
  "crashLeader",
  "crashAtStep",
  "crashLoop",
  "kill",
  "killReader",
  "powerLoss",
  "diskError",
  "slowDisk",
  "fullDisk",
  "pause",
  "clockJump",
  "transfer",
  "close",
  ...MEMBERSHIP_KINDS,
  ...STORAGE_LOSSES,
  "leaderReturns",
  "leaderHunt",
] as const;
const DRAWN_CHAIN_KINDS = ["readAtLost", "handOn", "snapshotInChange"] as const;
/** The kinds of fault sequence (`chains.ts`). */
export const CHAIN_KINDS = [...DRAWN_CHAIN_KINDS, "blockedData"] as const;
/** One of {@linkcode FAULT_KINDS} or {@linkcode CHAIN_KINDS}. */
export type FaultKind = typeof FAULT_KINDS[number] | typeof CHAIN_KINDS[number];

/** Faults that cost the lease clock no more than a network delay. */
export const TIMELY_FAULT_KINDS: ReadonlySet<FaultKind> = new Set([
  "loss",
  "partition",
  "oneWay",
  "isolateLeader",
  "partialPartition",
  "leaderHunt",
  "transfer",
]);
/**
 * One run in this many has only those faults, so that its lease clock can be checked against real
 * time.
 */
const TIMELY_EVERY = 8;

/** One run in this many has read replicas. */
const READ_REPLICAS_EVERY = 4;

/** One run in this many has low-bandwidth connections. */
const LOW_BANDWIDTH_EVERY = 7;

/** One run in this many has tiny limits on synchronous work. */
const TIGHT_EVERY = 5;
type Bounds = Pick<MachineOptions, "identityBounds" | "txnLimits" | "watchersAtOnceMax">;
const TIGHT_BOUNDS: Bounds = {
  txnLimits: { readKeysMax: 2, writeUnitsMax: WRITE_UNITS_MAX },
  watchersAtOnceMax: 1,
};

/**
 * One run in this many also has a tiny identity table. It has no `programCount` workloads, because
 * they expect every retry to get its result, which a restarted member may have forgotten.
 */
const TINY_IDENTITY_EVERY = 15;
const TINY_IDENTITY_BOUNDS: Bounds = {
  ...TIGHT_BOUNDS,
  identityBounds: { clients: 2, results: 12, responseBytes: 200 },
};

/** One run in this many has small replication windows and apply batches. */
const NARROW_EVERY = 5;
type RaftBounds = Pick<RaftOptions, "inflightBytesMax" | "committedBytesMax">;
const NARROW_BOUNDS: RaftBounds = { inflightBytesMax: 2_000, committedBytesMax: 1_000 };

/** One run in this many has the recipe workloads. */
const RECIPES_EVERY = 3;

/** One run in this many has Deno KV workloads. */
const DATABASES_EVERY = 5;

/** One run in this many ends with a burst of load. */
const FLOOD_EVERY = 6;

/** One run in this many ends with the long-log test. */
const LONG_LIFE_EVERY = 5;

/** One run in this many has the cancellation workload. */
const CANCELLER_EVERY = 6;

/** One run in this many has a client with many watches. */
const WATCH_CROWD_EVERY = 3;

/** One run in this many has automatic maintenance. */
const MAINTENANCE_EVERY = 2;

/**
 * One run in this many has a small quota and a workload that frees space. It has no recipe or Deno
 * KV workloads, which need more.
 */
const SMALL_QUOTA_EVERY = 6;
/** That quota: a few seconds of writes, and more than remains after compaction. */
const SMALL_QUOTA_BYTES = 12_288;

/** One run in this many has disks with asynchronous ownership checks. */
const SHARED_EVERY = 8;

/** The mean interval and duration of a fault, in virtual milliseconds. */
export interface FaultPlan {
  readonly gapMs: number;
  readonly durationMs: number;
}

/** The network's background behaviour. Probabilities are per frame. */
export interface NetworkOptions {
  readonly lossRate: number;
  readonly duplicateRate: number;
  /** Corrupted frames, which the codec must reject. */
  readonly corruptRate: number;
  /** Frames that go through the real codec. The others are passed by reference. */
  readonly codecRate: number;
  readonly delayMinMs: number;
  readonly delayMaxMs: number;
  /** Whether each link delivers frames in order. */
  readonly isOrdered: boolean;
  /** Whether members use the real transport over simulated connections. */
  readonly isWired: boolean;
  /** Whether connections have low bandwidth and carry one frame at a time. */
  readonly isLowBandwidth: boolean;
  /** Larger frames are fragmented. */
  readonly wholeFrameBytesMax: number;
}

/** All parameters of a run. */
export interface SimOptions {
  readonly seed: number;
  /** The length of the fault phase. */
  readonly stormMs: number;
  /** The time that the cluster has to recover afterwards. */
  readonly calmMs: number;
  readonly memberCount: number;
  readonly timing: Timing;
  readonly readMode: ReadMode;
  readonly network: NetworkOptions;
  readonly syncMinMs: number;
  readonly syncMaxMs: number;
  readonly diskSegmentBytes: number;
  readonly hasSharedDisks: boolean;
  /** The size of the store's segments. */
  readonly historySegmentBytes: number;
  /** Limits that differ from production's. */
  readonly bounds: Bounds;
  readonly raftBounds: RaftBounds;
  /** The maximum clock drift, as a fraction. */
  readonly clockDrift: number;
  readonly clientCount: number;
  /** General workloads on the real client. */
  readonly programCount: number;
  /** Workloads that use every kind of read. */
  readonly readerCount: number;
  /** Workloads that contend for locks and increment counters in transactions. */
  readonly contenderCount: number;
  /** Workloads with a leasing cache. */
  readonly cacherCount: number;
  /** Workloads that mirror keys. */
  readonly copierCount: number;
  /** Workloads that make maintenance calls. */
  readonly maintainerCount: number;
  /** Workers that run the multi-process recipes and sometimes crash. */
  readonly recipeWorkerCount: number;
  /** Workloads on Deno KV databases. */
  readonly databaseUserCount: number;
  /** Workloads that cancel their calls. */
  readonly cancellerCount: number;
  /** Clients that send random requests. */
  readonly randomClientCount: number;
  /** Read replicas of the cluster and of each other. */
  readonly readReplicaCount: number;
  readonly watcherCount: number;
  /** Clients with many concurrent watches. */
  readonly watchCrowdCount: number;
  readonly leaseHolderCount: number;
  readonly keyCount: number;
  /** Padding added to each value, so that writes span disk sectors. */
  readonly valueBytes: number;
  /** The mean time between a client's response and its next request. */
  readonly thinkMs: number;
  /** The fraction of responses to clients that are lost. */
  readonly lostResponseRate: number;
  readonly isCompacting: boolean;
  /** Whether the run has a steady-state phase with drills. */
  readonly hasDrills: boolean;
  /** Whether the run ends with a burst of load. */
  readonly isFlooded: boolean;
  /** Whether the run includes the long-log test. */
  readonly isLongLived: boolean;
  /** Whether members compact and compare hashes automatically. */
  readonly hasMaintenance: boolean;
  /** The storage quota; 0 for none. */
  readonly quotaBytes: number;
  /** Clients that log in as users. If there are any, authentication is switched on and off. */
  readonly userCount: number;
  /** Whether members restart with and without support for the highest feature level. */
  readonly isUpgraded: boolean;
  readonly faults: Readonly<Partial<Record<FaultKind, FaultPlan>>>;
}

function pick<T>(prng: Prng, choices: readonly T[]): T {
  return choices[prng.between(0, choices.length)];
}

/** One run in this many has no connections, which allows faults that connections would hide. */
const WIRELESS_EVERY = 5;

/**
 * Generates a run's options from its seed.
 *
 * Features beyond the base set draw from `later` and are omitted if `isPlain`, so that recorded
 * seeds keep their meaning.
 */
export function drawOptions(seed: number, isPlain = false): SimOptions {
  const later = new SeededPrng(seed).fork("later options");
  const prng = new SeededPrng(seed).fork("options");
  const heartbeatIntervalMs = pick(prng, [100, 150, 200, 300]);
  const snapshotEntries = pick(prng, [3, 20, 60, 300, 10_000]);
  const electionTimeoutMs = Math.max(4 * heartbeatIntervalMs, pick(prng, [500, 1_000, 1_500]));
  const isRough = prng.chance(0.5);
  const isTimely = seed % TIMELY_EVERY === 0;
  const isLowBandwidth = !isPlain && seed % LOW_BANDWIDTH_EVERY === 3;
  const hasSmallQuota = !isPlain && seed % SMALL_QUOTA_EVERY === 4 && seed % DATABASES_EVERY !== 2;
  const hasTinyIdentityTable = !isPlain && seed % TINY_IDENTITY_EVERY === 3;
  const clientCount = pick(prng, [2, 4, 6, 10]);
  const clockDrift = pick(prng, [0, 0.001, 0.05, 0.1]);
  const readMode = clockDrift <= LEASE_DRIFT_MAX && prng.chance(0.4) ? "lease" : "readIndex";
  const memberCount = pick(prng, [1, 2, 3, 3, 3, 3, 4, 5, 5]);
  const network = {
    lossRate: isRough ? pick(prng, [0, 0.005, 0.02, 0.08]) : 0,
    duplicateRate: isRough ? pick(prng, [0, 0.01, 0.05, 0.2]) : 0,
    corruptRate: isRough ? pick(prng, [0, 0.002, 0.01]) : 0,
    codecRate: pick(prng, [0.02, 0.1, 1]),
    delayMinMs: pick(prng, [0.1, 0.5, 2]),
    delayMaxMs: pick(prng, [2, 5, 20, 60]),
    isOrdered: prng.chance(0.3),
    isWired: !isPlain && !later.chance(1 / WIRELESS_EVERY),
    isLowBandwidth,
    wholeFrameBytesMax: isLowBandwidth ? 600 : WHOLE_FRAME_BYTES_MAX,
  };
  // With one entry per append, the worst network replicates fewer entries than the clients propose.
  const appendBytesMin = isLowBandwidth && network.lossRate >= 0.08 && network.delayMaxMs >= 60
    ? 500
    : 1;
  return {
    seed,
    stormMs: isPlain ? 60_000 : 20_000,
    calmMs: 40_000,
    memberCount,
    network,
    syncMinMs: pick(prng, [0.05, 0.5, 2]),
    syncMaxMs: pick(prng, [2, 5, 30]),
    diskSegmentBytes: pick(prng, [4_096, 16_384, 65_536]),
    hasSharedDisks: seed % SHARED_EVERY === 1,
    historySegmentBytes: isPlain || seed % 7 < 5 ? SEGMENT_BYTES : 2_048,
    bounds: hasTinyIdentityTable
      ? TINY_IDENTITY_BOUNDS
      : isPlain || seed % TIGHT_EVERY !== 3
      ? {}
      : TIGHT_BOUNDS,
    raftBounds: !isPlain && seed % NARROW_EVERY === 2 ? NARROW_BOUNDS : {},
    clockDrift,
    // Workloads on the real client replace some of those that call members directly.
    clientCount: isPlain ? clientCount : clientCount / 2,
    programCount: isPlain || hasTinyIdentityTable ? 0 : pick(later, [1, 1, 2]),
    // Each workload runs in only some seeds, and is busy there. Those that write much are off under
    // a small quota.
    randomClientCount: isPlain ? 0 : pick(later, hasSmallQuota ? [0] : [0, 1, 1]),
    readerCount: isPlain ? 0 : pick(later, [0, 0, 1]),
    contenderCount: isPlain ? 0 : pick(later, [0, 0, 2]),
    cacherCount: isPlain ? 0 : pick(later, [0, 0, 2]),
    copierCount: isPlain ? 0 : pick(later, hasSmallQuota ? [0] : [0, 0, 1]),
    maintainerCount: isPlain ? 0 : pick(later, [0, 1]),
    recipeWorkerCount: isPlain || seed % RECIPES_EVERY !== 2 ? 0 : 2,
    databaseUserCount: isPlain || seed % DATABASES_EVERY !== 2 ? 0 : 2,
    cancellerCount: isPlain || seed % CANCELLER_EVERY !== 0 ? 0 : 1,
    readReplicaCount: isPlain || seed % READ_REPLICAS_EVERY !== 3 ? 0 : 2 + (seed >>> 2) % 3,
    watcherCount: pick(prng, [1, 2, 4]),
    watchCrowdCount: isPlain || seed % WATCH_CROWD_EVERY !== 1 ? 0 : 1,
    leaseHolderCount: pick(prng, isTimely ? [1, 1, 2, 3] : [0, 1, 2, 3]),
    keyCount: pick(prng, [1, 3, 6, 12]),
    valueBytes: pick(prng, [0, 0, 0, hasSmallQuota ? 0 : 1_500]),
    // Many busy clients slow a run down and find little more than a few.
    thinkMs: Math.max(pick(prng, [30, 100, 250]), 10 * clientCount),
    lostResponseRate: pick(prng, [0, 0.01, 0.1]),
    isCompacting: prng.chance(0.5) || hasSmallQuota,
    // Drills find their bugs in almost any run, so most runs spend their time on rare faults
    // instead.
    hasDrills: !isPlain && new SeededPrng(seed).fork("drills").chance(0.4),
    isFlooded: !isPlain && seed % FLOOD_EVERY === 2,
    isLongLived: !isPlain && seed % LONG_LIFE_EVERY === 4,
    hasMaintenance: !isPlain && seed % MAINTENANCE_EVERY === 0,
    quotaBytes: hasSmallQuota ? SMALL_QUOTA_BYTES : 0,
    userCount: 0,
    // Database writes need the highest feature level on every member.
    isUpgraded: !isPlain && seed % (2 * DATABASES_EVERY) !== 2,
    faults: isTimely
      ? timely(drawFaults(prng, isPlain && readMode === "lease"))
      : withChains(isPlain ? null : later, drawFaults(prng, isPlain && readMode === "lease")),
    readMode,
    timing: {
      heartbeatIntervalMs,
      electionTimeoutMs,
      snapshotEntries,
      snapshotCatchUpEntries: pick(prng, [0, 2, 20, 100]),
      // One entry per append exposes bugs that batching hides.
      ...aheadOf(
        pick(prng, [appendBytesMin, appendBytesMin, 500, 1_048_576]),
        !isPlain && seed % NARROW_EVERY === 2,
      ),
    },
  };
}

/**
 * The replication limits. A small window gets large appends, or writes would queue up, and keeps
 * more catch-up entries, or lagging followers would need repeated snapshots.
 */
function aheadOf(appendBytesMax: number, isNarrow: boolean) {
  return isNarrow
    ? { appendBytesMax: 1_048_576, inflightMessagesMax: 2, snapshotCatchUpEntries: 100 }
    : { appendBytesMax, inflightMessagesMax: 256 };
}

/** The largest clock drift at which lease reads are safe. */
const LEASE_DRIFT_MAX = 0.05;

/** @param isSteady Whether to omit pauses, as recorded plain seeds with lease reads require. */
function drawFaults(prng: Prng, isSteady: boolean): Partial<Record<FaultKind, FaultPlan>> {
  const faults: Partial<Record<FaultKind, FaultPlan>> = {};
  // Runs with few fault kinds expose bugs that many simultaneous faults would mask.
  const share = pick(prng, [0.05, 0.2, 0.35, 0.5]);
  for (const kind of FAULT_KINDS) {
    const isChosen = prng.chance(kind.startsWith("leader") ? 0.3 : share);
    const plan = {
      gapMs: pick(prng, [2_000, 5_000, 12_000]),
      durationMs: pick(prng, [300, 1_500, 5_000]),
    };
    if (isChosen) faults[kind] = plan;
  }
  if (isSteady) delete faults.pause;
  // Permanent storage loss together with membership changes could lose the quorum.
  const excluded = prng.chance(0.3) ? MEMBERSHIP_KINDS : STORAGE_LOSSES;
  for (const kind of excluded) delete faults[kind];
  if (faults.addLearner !== undefined) faults.promote ??= faults.addLearner;
  return faults;
}

/** Adds fault sequences, unless `later` is null. */
function withChains(later: Prng | null, faults: SimOptions["faults"]): SimOptions["faults"] {
  if (later === null) return faults;
  const chains: Partial<Record<FaultKind, FaultPlan>> = {};
  for (const kind of DRAWN_CHAIN_KINDS) {
    const plan = { gapMs: pick(later, [1_000, 5_000]), durationMs: pick(later, [1_000, 2_000]) };
    if (later.chance(0.4)) chains[kind] = plan;
  }
  // It shares a plan, because another draw would change the options of recorded seeds.
  if (chains.handOn !== undefined) chains.blockedData = chains.handOn;
  // Permanent storage loss together with membership changes could lose the quorum.
  if (STORAGE_LOSSES.some((kind) => faults[kind] !== undefined)) delete chains.snapshotInChange;
  return { ...faults, ...chains };
}

/** Keeps only the faults in `TIMELY_FAULT_KINDS`, and always includes leader changes. */
function timely(faults: SimOptions["faults"]): SimOptions["faults"] {
  const kept = Object.entries(faults).filter(([kind]) => TIMELY_FAULT_KINDS.has(kind as FaultKind));
  return {
    transfer: { gapMs: 5_000, durationMs: 300 },
    isolateLeader: { gapMs: 5_000, durationMs: 1_500 },
    ...Object.fromEntries(kept),
  };
}
