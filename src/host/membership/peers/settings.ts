import type { MemberEvent } from "../../../backend/status.ts";
import type { Clock } from "../../../base/clock.ts";
import type { ClusterId } from "../../../base/ids.ts";
import type { Prng } from "../../../base/prng.ts";
import type { PeerSecret } from "../peer_secret.ts";
import type { Report } from "../problem_reports.ts";

/**
 * The option names and advice in problem reports, which differ for servers and embedded members.
 */
export interface Wording {
  readonly peers: string;
  readonly peerUrls: string;
  readonly peerSecret: string;
  readonly clusterToken: string;
  readonly clusterId: string;
  /** Tells the operator how to make a survivor the only member of a new cluster. */
  readonly force: string;
}

/** The settings that a server or an embedded member passes to the `peers` protocol. */
export interface GroupSettings {
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** A fixed list of peer URLs, or a function that discovers them. */
  readonly peers: readonly string[] | (() => readonly string[] | Promise<readonly string[]>);
  /** The peers' shared secret. Null only if mutual TLS authenticates them. */
  readonly secret: PeerSecret | null;
  /** Undefined for the default. */
  readonly clusterToken: string | undefined;
  /** The only cluster that the member may belong to, or null. */
  readonly clusterId: ClusterId | null;
  readonly clock: Clock;
  readonly prng: Prng;
  readonly wording: Wording;
  readonly report: Report;
  readonly onEvent: (event: MemberEvent) => void;
  /** Returns the reason why the peers must not form a new, empty cluster, if there is one. */
  readonly objectToNewStore?: () => Promise<Error | null> | undefined;
  /** The environment variable that sends a request for this URL through a proxy, or null. */
  readonly proxyVariable?: (url: string) => string | null;
  /** Sends an HTTP POST request. */
  readonly post: (
    url: string,
    request: { body: string; headers: Record<string, string>; signal: AbortSignal },
  ) => Promise<{ readonly status: number; readonly text: string }>;
}
