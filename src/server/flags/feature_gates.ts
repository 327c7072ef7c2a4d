import { CommandError } from "../../base/command_error.ts";
import { environmentName, type FlagSpec, type FlagValues } from "./flags.ts";
import { ETCD, type ServeFlag } from "./serve_flag.ts";
import type { FlagNote } from "../../net/tls/settings.ts";
import { parseBoolean } from "./values.ts";

const NOT_APPLICABLE = "Not applicable to Kvorum's storage and leases.";

/** The gates that have an effect, and the setting that each controls. */
const EFFECTS = {
  /** A member compares its data with its peers' before it serves. */
  InitialCorruptCheck: "checksDataAtStart",
  /** The leader compares the hashes that members compute at compactions. */
  CompactHashCheck: "comparesCompactions",
} as const;

/** etcd's other feature gates, and why each has no effect here. Ref: etcd server/features. */
const GATES: Readonly<Record<string, string>> = {
  AllAlpha: NOT_APPLICABLE,
  AllBeta: NOT_APPLICABLE,
  FastLeaseKeepAlive: NOT_APPLICABLE,
  LeaseCheckpoint: NOT_APPLICABLE,
  LeaseCheckpointPersist: NOT_APPLICABLE,
  NonBlockingDefrag: "Defragmentation never blocks requests.",
  PriorityRequest: NOT_APPLICABLE,
  SetMemberLocalAddr: "The system chooses the source address of peer connections.",
  StopGRPCServiceOnDefrag: "Requests are served during defragmentation.",
  TxnModeWriteWithSharedBuffer: NOT_APPLICABLE,
};

/** Former flags that became feature gates. Ref: etcd 3.6 embed/config.go. */
const GATES_OF_FLAGS: Readonly<Record<string, string>> = {
  "compact-hash-check-enabled": "CompactHashCheck",
  "enable-lease-checkpoint": "LeaseCheckpoint",
  "enable-lease-checkpoint-persist": "LeaseCheckpointPersist",
  "initial-corrupt-check": "InitialCorruptCheck",
  "stop-grpc-service-on-defrag": "StopGRPCServiceOnDefrag",
  "txn-mode-write-with-shared-buffer": "TxnModeWriteWithSharedBuffer",
};

/** `--feature-gates`. */
export const FEATURE_GATES_FLAG: ServeFlag = ETCD.text(
  "feature-gates",
  "etcd feature gates, as comma-separated NAME=true or NAME=false. Only " +
    "InitialCorruptCheck and CompactHashCheck have an effect.",
);

/** The parsed feature gates. */
export interface FeatureGates {
  /** A warning for each enabled gate that has no effect. */
  readonly gateNotes: readonly FlagNote[];
  /** Whether a member compares its data with its peers' before it serves. */
  readonly checksDataAtStart: boolean;
  /** Whether the leader compares the hashes that members compute at compactions. */
  readonly comparesCompactions: boolean;
}

/**
 * Reads `--feature-gates`.
 * @throws {CommandError} for a gate that etcd does not have
 */
export function parseFeatureGates(flags: FlagValues): FeatureGates {
  const gateNotes: FlagNote[] = [];
  const effects = { checksDataAtStart: false, comparesCompactions: false };
  for (const part of flags.get("feature-gates").split(",")) {
    if (part.trim() === "") continue;
    const [name, value = ""] = part.split("=").map((text) => text.trim());
    const isOn = parseBoolean(value);
    if (isOn === null) {
      throw new CommandError(`--feature-gates must be NAME=true or NAME=false: it has "${part}"`);
    }
    if (hasEffect(name)) {
      effects[EFFECTS[name]] = isOn;
      continue;
    }
    if (!Object.hasOwn(GATES, name)) {
      const names = [...Object.keys(GATES), ...Object.keys(EFFECTS)].sort().join(", ");
      throw new CommandError(`Unknown feature gate "${name}": use one of ${names}`);
    }
    if (isOn) {
      gateNotes.push({ msg: "feature gate has no effect", name, reason: GATES[name] });
    }
  }
  return { gateNotes, ...effects };
}

function hasEffect(name: string): name is keyof typeof EFFECTS {
  return Object.hasOwn(EFFECTS, name);
}

/** Finds a flag by its name, which may have etcd's `experimental-` prefix. */
export function specOf(
  name: string,
  specs: readonly FlagSpec[],
): Pick<FlagSpec, "kind"> | undefined {
  const current = name.replace(/^experimental-/, "");
  if (current !== name && Object.hasOwn(GATES_OF_FLAGS, current)) return { kind: "boolean" };
  return specs.find((spec) => spec.name === current);
}

/** The experimental flags that the environment holds, as arguments. */
export function experimentsIn(
  environment: (name: string) => string | undefined,
  specs: readonly FlagSpec[],
): string[] {
  const names = [...specs.map(({ name }) => name), ...Object.keys(GATES_OF_FLAGS)];
  return names.flatMap((name) => {
    const value = environment(environmentName(`experimental-${name}`)) ?? "";
    return value === "" ? [] : [`--experimental-${name}=${value}`];
  });
}

/**
 * Rewrites etcd's experimental flags to their names since 3.6. Those that became gates are merged
 * into `--feature-gates`.
 */
export function withoutExperiments(args: readonly string[]): string[] {
  const gates: string[] = [];
  const rest: string[] = [];
  for (const arg of args) {
    const match = /^--?experimental-([a-z0-9-]+)(?:=(.*))?$/s.exec(arg);
    if (match === null) {
      rest.push(arg);
      continue;
    }
    const [, name, value] = match;
    if (Object.hasOwn(GATES_OF_FLAGS, name)) {
      gates.push(`${GATES_OF_FLAGS[name]}=${value ?? "true"}`);
    } else rest.push(value === undefined ? `--${name}` : `--${name}=${value}`);
  }
  if (gates.length === 0) return rest;
  const at = rest.findLastIndex((arg) => /^--?feature-gates(=|$)/.test(arg));
  if (at >= 0) gates.unshift(/=(.*)/s.exec(rest[at])?.[1] ?? rest[at + 1] ?? "");
  return [...rest, `--feature-gates=${gates.join(",")}`];
}
