import { messageOf } from "../../../base/error_message.ts";
import type { ClusterId } from "../../../base/ids.ts";
import { pause } from "../../../platform/wait.ts";
import { canonicalUrl, isPeerUrl } from "../peer_urls.ts";
import type { Exchange, Failure } from "./exchange.ts";
import { learnedFromPeer } from "./learned_from_peer.ts";
import type { Profile } from "./messages.ts";
import type { GroupSettings } from "./settings.ts";

/** The most URLs to remember besides those in `peers`. It far exceeds any cluster's size. */
const LEARNED_MAX = 64;
/** How long a member waits for a `peers` function before it contacts the URLs that it knows. */
const DISCOVERY_TIMEOUT_MS = 10_000;

/** The result of one request to every known URL. */
export interface Survey {
  /** Each peer's description of itself, keyed by the canonical URL that responded. */
  readonly profiles: ReadonlyMap<string, Profile>;
  readonly failures: readonly Failure[];
}

/**
 * The URLs at which to look for members: from the option `peers`, and learned from other members.
 */
export class Contacts {
  /** The URLs in `peers`, canonical and sorted. Empty if `peers` is a function. */
  readonly list: readonly string[];
  readonly #settings: GroupSettings;
  readonly #exchange: Exchange;
  readonly #stopped: AbortSignal;
  readonly #learned = new Set<string>();
  #seenId: ClusterId | null = null;

  constructor(settings: GroupSettings, exchange: Exchange, stopped: AbortSignal) {
    const { peers } = settings;
    this.list = typeof peers === "function" ? [] : [...new Set(peers.map(canonicalUrl))].sort();
    this.#settings = settings;
    this.#exchange = exchange;
    this.#stopped = stopped;
  }

  /** The last cluster that this process has seen, or null. */
  get seenId(): ClusterId | null {
    return this.#seenId;
  }

  /** Remembers what a peer's request or response shows of a cluster. */
  learnFrom(own: Profile, peer: Profile): void {
    const { urls, seenId } = learnedFromPeer(own, peer);
    this.learn(urls);
    this.#seenId = seenId ?? this.#seenId;
  }

  /** Includes these URLs in later surveys. */
  learn(urls: readonly string[]): void {
    for (const url of urls.filter(isPeerUrl)) {
      if (this.#learned.size < LEARNED_MAX) this.#learned.add(canonicalUrl(url));
    }
  }

  /** Requests each known URL's description of itself. */
  async survey(own: Profile): Promise<Survey> {
    const urls = new Set([...await this.#listed(), ...this.#learned]);
    // A process with empty storage never forgets a member's URL, so it finds the cluster again even
    // if `peers` omits that member.
    if (own.state === "member") this.#learned.clear();
    const profiles = new Map<string, Profile>();
    const failures: Failure[] = [];
    await Promise.all([...urls].map(async (url) => {
      // A process behind NAT or a proxy often cannot dial its own public address.
      if (own.self.peerUrls.includes(url)) return void profiles.set(url, own);
      const response = await this.#exchange.request(url, "profile", own);
      if (response.kind === "failed") failures.push(response);
      else profiles.set(url, response.profile);
    }));
    if (own.state === "empty") {
      for (const peer of profiles.values()) this.learnFrom(own, peer);
    }
    return { profiles, failures: failures.sort((a, b) => a.text < b.text ? -1 : 1) };
  }

  async #listed(): Promise<readonly string[]> {
    const { peers, clock, report } = this.#settings;
    if (typeof peers !== "function") return this.list;
    const settled = new AbortController();
    const signal = AbortSignal.any([settled.signal, this.#stopped]);
    try {
      const urls = await Promise.race([peers(), pause(clock, DISCOVERY_TIMEOUT_MS, signal)]);
      if (Array.isArray(urls) && urls.every(isPeerUrl)) return urls.map(canonicalUrl);
      if (this.#stopped.aborted) return [];
      report(
        "The function peers must return an array of http, https, ws or wss URLs within " +
          `${DISCOVERY_TIMEOUT_MS} ms`,
      );
    } catch (error) {
      report(`The function peers failed: ${messageOf(error)}`, "discovery");
    } finally {
      settled.abort();
    }
    return [];
  }
}
