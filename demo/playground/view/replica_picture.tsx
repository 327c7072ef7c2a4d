import type { VNode } from "preact";

/** The result of a local read. */
export interface Reading {
  readonly count: number;
  readonly isLive: boolean;
}

export interface ReplicaPictureProps {
  /** The key that the replica keeps. */
  readonly name: string;
  readonly clusterCount: number | null;
  readonly reading: Reading | null;
  readonly isCut: boolean;
}

/** The centres of the five members, on a ring. */
const MEMBERS = [[120, 8], [136, 20], [130, 39], [110, 39], [104, 20]];

/** Draws the cluster, the replica in a browser window and their link, above the value of each. */
export function ReplicaPicture({ name, clusterCount, reading, isCut }: ReplicaPictureProps): VNode {
  const label = `The replica is ${isCut ? "cut off from" : "connected to"} the cluster`;
  const state = reading?.isLive ? "live" : "read offline";
  return (
    <div class="replica-picture">
      <svg viewBox="0 0 480 48" role="img" aria-label={label}>
        {MEMBERS.map(([x, y]) => <circle key={x} cx={x} cy={y} r="6" />)}
        {isCut
          ? <path class="link cut" d="M152 24h72m9-7l14 14m0-14l-14 14m23-7h70" />
          : <path class="link" d="M152 24h174m-8-6l8 6l-8 6" />}
        <rect x="335" y="5" width="50" height="38" rx="4" />
        <path d="M335 14h50" />
        <circle cx="360" cy="28" r="6" />
      </svg>
      <p aria-live="polite">
        <strong>Cluster</strong> {name} = {clusterCount ?? "…"}
      </p>
      <p aria-live="polite">
        <strong>Replica</strong> {name} = {reading === null ? "…" : `${reading.count}, ${state}`}
      </p>
    </div>
  );
}
