/** Fits a server's store into the memory that the runtime and the container allow. */
import { totalmem } from "node:os";
import process from "node:process";
import { getHeapStatistics } from "node:v8";
import type { MemoryBudget } from "../../backend/member/maintenance/memory_guard.ts";
import { QUOTA_BYTES_DEFAULT } from "../../backend/member/maintenance/quota.ts";
import { encodeUtf8 } from "../../base/utf8.ts";
import { Machine } from "../../core/state_machine/machine.ts";
import { controlGroupLimit, MEMORY_LIMIT_VARIABLE } from "../runtime/control_group.ts";
import { RUNTIME } from "../runtime/runtime.ts";
import { isSandboxDenial } from "../runtime/sandbox.ts";
import { STDERR, writeAllSync } from "../runtime/stdio.ts";
import { createLogger, type Logger } from "./monitoring/log.ts";

const MIB = 1_048_576;
/** The heap of a busy member without leases: code, connections and recent log entries. */
const BASE_HEAP_BYTES = 64 * MIB;
/** The resident memory of a busy member without data. */
const BASE_RESIDENT_BYTES = 300 * MIB;
/** The peak resident memory for each byte of the store, which a compaction reaches. */
const RESIDENT_PER_STORED_BYTE = 1.5;
/** The store gets at least this share of a limit that the base would exhaust. */
const STORE_SHARE_MIN = 1 / 8;
/** Leases may take this share of the free heap. Listing or revoking them takes the rest. */
const LEASE_SHARE = 0.5;
/** Writes in flight can pass the leases' limit, but not by this factor. */
const OVERSHOOT_MAX = 1.25;
/** The heap of a key while a read replica loads it. Its bytes and its value are outside. */
const LOADING_KEY_BYTES = 320;
/**
 * The young generation, which V8's limit includes: at most by default, and with `DENO_HEAP_FLAG`.
 */
const YOUNG_BYTES = { deno: 96 * MIB, node: 96 * MIB, flagged: 24 * MIB } as const;
/** On Node.js, the young generation takes at most this share of the limit. */
const YOUNG_SHARE_MAX = 3 / 35;

const HEAP_ADVICE = RUNTIME === "deno"
  ? "raise the heap limit with DENO_V8_FLAGS=--max-old-space-size=MIB"
  : "raise the heap limit with NODE_OPTIONS=--max-old-space-size=MIB";
const CONTAINER_ADVICE = "raise the container's memory limit, or set --quota-backend-bytes";

/** A process's limits in bytes, each `Infinity` if there is none. */
export interface MemoryLimits {
  /** The limit of long-lived JavaScript objects. Records and indexes are outside it. */
  readonly heapBytes: number;
  /** The limit of the container, or of the service's control group. */
  readonly containerBytes: number;
}

type HeapLimit = Pick<MemoryLimits, "heapBytes">;

/** The limits of `kvorum serve`. */
export function memoryLimits(environment: (name: string) => string | undefined): MemoryLimits {
  const groupBytes = Number(environment(MEMORY_LIMIT_VARIABLE)) || controlGroupLimit();
  const isLimited = groupBytes < Infinity && groupBytes < machineBytes();
  return { heapBytes: heapLimitBytes(true), containerBytes: isLimited ? groupBytes : Infinity };
}

/** @param isServe On Deno, only `serve` starts with `DENO_HEAP_FLAG`. */
function heapLimitBytes(isServe: boolean): number {
  // Bun's heap grows as long as there is memory.
  if (RUNTIME === "bun") return Infinity;
  const reported = getHeapStatistics().heap_size_limit;
  if (RUNTIME === "deno") {
    if (isServe) return reported - YOUNG_BYTES.flagged;
    return Math.max(reported / 2, reported - YOUNG_BYTES.deno);
  }
  return nodeHeapBytes(reported, [process.env.NODE_OPTIONS, ...process.execArgv].join(" "));
}

/** The old generation's part of the heap limit that Node.js reports when it runs with `flags`. */
export function nodeHeapBytes(reportedBytes: number, flags: string): number {
  const given = (space: string) => {
    const flag = new RegExp(`--max[-_]${space}[-_]space[-_]size=([1-9]\\d*)`, "g");
    return Number([...flags.matchAll(flag)].at(-1)?.[1] ?? 0) * MIB;
  };
  // The young generation is three semi-spaces. V8 sizes it by the old one, and that by the
  // container.
  const byDefault = Math.min(YOUNG_SHARE_MAX * reportedBytes, YOUNG_BYTES.node);
  return given("old") || reportedBytes - (3 * given("semi") || byDefault);
}

function machineBytes(): number {
  try {
    return totalmem();
  } catch (error) {
    if (isSandboxDenial(error)) return Infinity;
    throw error;
  }
}

/**
 * The budget at which a server rejects writes instead of running out of memory.
 *
 * @param quotaBytes The operator's quota, or 0. One that is set replaces the container's limit.
 */
export function memoryBudget(limits: MemoryLimits, quotaBytes: number): Required<MemoryBudget> {
  const containerBytes = quotaBytes === 0 ? limits.containerBytes : Infinity;
  const residentBytes = Math.floor(freeBytes(containerBytes, BASE_RESIDENT_BYTES));
  return {
    leaseBytes: leaseBytesMax(limits),
    residentBytes,
    storeBytes: Math.floor(residentBytes / RESIDENT_PER_STORED_BYTE),
    advice: { heap: HEAP_ADVICE, memory: CONTAINER_ADVICE },
  };
}

function leaseBytesMax({ heapBytes }: HeapLimit): number {
  return Math.floor(LEASE_SHARE * freeBytes(heapBytes, BASE_HEAP_BYTES));
}

function freeBytes(limitBytes: number, baseBytes: number): number {
  return Math.max(limitBytes - baseBytes, STORE_SHARE_MIN * limitBytes);
}

/** Warns if the container's limit stops writes before the default quota does. */
export function logSmallContainer(logger: Logger, limits: MemoryLimits, storeBytes: number): void {
  if (storeBytes >= QUOTA_BYTES_DEFAULT) return;
  logger.log("warn", "server/memory", "the memory limit is too small for the default quota", {
    "memory-limit-bytes": limits.containerBytes,
    "store-limit-bytes": storeBytes,
    advice: "this member rejects writes at the store limit; to store more keys or history, " +
      "raise the container's memory limit",
  });
}

/**
 * Returns an observer of the leases' size, which names the setting to raise before the heap runs
 * out. A member must load its own data and apply its leader's writes, so it cannot reject those.
 *
 * @param startWriting Sends the log on its way, because the runtime may abort within this turn.
 */
export function leaseHeapWatch(
  limits: HeapLimit,
  logger: Logger,
  startWriting: () => void,
): (heapBytes: number) => void {
  const limitBytes = leaseBytesMax(limits);
  const steps = [
    [0.9, "warn", "leases near their share of the heap, at which writes are rejected"],
    [OVERSHOOT_MAX, "error", "leases exceed their share of the heap; the process may crash"],
  ] as const;
  let next = 0;
  return (heapBytes) => {
    if (next === steps.length || heapBytes < steps[next][0] * limitBytes) return;
    const [, level, msg] = steps[next++];
    const fields = { "lease-bytes": heapBytes, "heap-limit-bytes": limits.heapBytes };
    logger.log(level, "server/memory", msg, { ...fields, advice: HEAP_ADVICE });
    startWriting();
  };
}

/**
 * A state machine for loading a snapshot outside a member. It warns of the heap on standard error.
 */
export function watchedMachine(): Machine {
  const logger = createLogger("error", (line) => writeAllSync(STDERR, encodeUtf8(line)));
  const limits = { heapBytes: heapLimitBytes(false) };
  return new Machine({ onLeaseGrowth: leaseHeapWatch(limits, logger, () => {}) });
}

/**
 * Returns an observer of the number of keys that a read replica is loading, which names the setting
 * to raise before the heap runs out. The keys leave the heap once all have arrived.
 *
 * @param startWriting As in {@linkcode leaseHeapWatch}.
 */
export function loadHeapWatch(
  logger: Logger,
  startWriting: () => void,
): (keyCount: number) => void {
  const heapBytes = heapLimitBytes(false);
  const keysMax = freeBytes(heapBytes, BASE_HEAP_BYTES) / LOADING_KEY_BYTES;
  let hasLogged = false;
  return (keyCount) => {
    if (hasLogged || keyCount < keysMax) return;
    hasLogged = true;
    logger.log("error", "server/memory", "loaded keys near the heap limit; the replica may crash", {
      keys: keyCount,
      "heap-limit-bytes": heapBytes,
      advice: `${HEAP_ADVICE}, or narrow --select`,
    });
    startWriting();
  };
}
