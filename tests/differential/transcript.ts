/** Normalizes observations so that equal behavior gives equal text on either server. */
import { SENTINEL_KEY } from "./keys.ts";
import { NO_RESPONSE } from "./pipelined_connection.ts";
import type { CallResponse, Sequence, Step, Watch } from "./sequence.ts";
import type { Observation, ObservedStream } from "./subject.ts";
import type { WatchEvent, WatchLine } from "./watch_session.ts";

/** Fields that identify the server. */
const IDENTITY = new Set(["cluster_id", "member_id", "raft_term"]);
const REVISIONS = new Set(["revision", "create_revision", "mod_revision", "compact_revision"]);
/** Lists whose order is unspecified in etcd. */
const UNORDERED = new Set(["leases", "keys"]);
/** Tolerance for a lease's remaining TTL, which each server counts down by its own clock. */
const TTL_TOLERANCE_SECONDS = 30;
/** Lease IDs up to this were chosen by the client, and larger ones by the server. */
const CLIENT_LEASE_MAX = 1_000_000n;

/** One normalized piece of a server's output. */
export interface TranscriptEntry {
  /** A label for failure reports. */
  readonly about: string;
  /** The step that produced it. */
  readonly step: Step;
  readonly text: string;
}

/** A server's output for a sequence: one entry per response, and several per watch stream. */
export function transcript(sequence: Sequence, observation: Observation): TranscriptEntry[] {
  const entries: TranscriptEntry[] = [];
  let [responseCount, streamCount] = [0, 0];
  for (const [i, step] of sequence.entries()) {
    const texts = step.kind === "call"
      ? [responseText(observation.responses[responseCount++], observation.base)]
      : streamTexts(step, observation.streams[streamCount++], observation);
    for (const text of texts) entries.push({ about: `line ${i + 1}`, step, text });
  }
  return entries;
}

export function responseText(response: CallResponse, base: number): string {
  if (response === NO_RESPONSE) return "no response";
  const { status, contentType, body } = response;
  const lines = body.split("\n").map((line) => {
    if (!line.startsWith("{")) return line;
    try {
      return textOf(JSON.parse(line), base);
    } catch {
      return line;
    }
  });
  return `${status} ${contentType} ${lines.join("\n")}`;
}

/** The value as JSON, with revisions relative to `base`. */
function textOf(value: unknown, base: number): string {
  return JSON.stringify(value, function (this: Record<string, string>, name, member) {
    if (UNORDERED.has(name) && Array.isArray(member)) {
      return member.map((each) => textOf(each, base)).sort();
    }
    if (typeof member !== "string") return member;
    // etcd has this field since 3.8.
    if (name === "leader_id") return undefined;
    if (IDENTITY.has(name)) return "-";
    if (REVISIONS.has(name) && /^-?\d+$/.test(member)) return `R+${Number(member) - base}`;
    if (name === "TTL" && isFresh(Number(member), Number(this.grantedTTL))) return "fresh";
    if (name === "ID" && BigInt(member) > CLIENT_LEASE_MAX) return "drawn";
    return member;
  });
}

function isFresh(remainingSeconds: number, grantedSeconds: number): boolean {
  return remainingSeconds <= grantedSeconds &&
    remainingSeconds >= grantedSeconds - TTL_TOLERANCE_SECONDS;
}

/** A stream's control messages, compaction notices and events, up to the end of the sequence. */
function streamTexts(
  step: Watch,
  { lines, isLate }: ObservedStream,
  { base, end }: Observation,
): string[] {
  const asksForProgress = step.messages.some((text) => text.includes('"progress_notify":true'));
  const control: string[] = isLate ? ["a stream that does not deliver in time"] : [];
  const compacted: string[] = [];
  const watchers = new Map<number, Watcher>();
  let opened = 0;
  for (const line of lines) {
    const { result } = line;
    if (result?.events !== undefined || asksForProgress && isNotification(line)) {
      const id = Number(result!.watch_id ?? 0);
      const watcher = watchers.get(id) ?? new Watcher({ base, opened, end });
      watchers.set(id, watcher);
      watcher.take(Number(result!.header?.revision), result!.events ?? []);
    } else if (result?.compact_revision !== undefined && result.created !== true) {
      compacted.push(textOf(line, base));
    } else {
      if (result?.created === true) opened = Number(result.header?.revision);
      control.push(textOf(line, base));
    }
  }
  const events = [...watchers].filter(([, { texts }]) => texts.length > 0)
    .sort(([a], [b]) => a - b)
    .map(([id, { texts }]) => `watcher ${id}: ${texts.join(" ")}`);
  return [control, compacted.sort(), events].map((texts) => texts.join("\n"));
}

/** Whether a line reports one watcher's progress. A server chooses when it sends those. */
function isNotification({ result }: WatchLine): boolean {
  return result !== undefined && result.watch_id !== "-1" &&
    Object.keys(result).every((name) => name === "header" || name === "watch_id");
}

/** The sequence's base revision, and the revisions at which a stream opened and ended. */
interface Revisions {
  readonly base: number;
  readonly opened: number;
  readonly end: number;
}

/**
 * The events of one watcher. A server may batch historical events freely, except that one
 * revision's events stay together and a header is never older than its events. Live events must
 * arrive one revision at a time.
 */
class Watcher {
  readonly texts: string[] = [];
  readonly #revisions: Revisions;
  #lastRevision = 0;

  constructor(revisions: Revisions) {
    this.#revisions = revisions;
  }

  take(header: number, events: readonly WatchEvent[]): void {
    const { base, opened, end } = this.#revisions;
    // No event may follow a notification that covers it.
    if (events.length === 0) this.#lastRevision = Math.max(this.#lastRevision, header);
    for (const [i, event] of events.entries()) {
      const revision = Number(event.kv.mod_revision);
      if (revision > end || event.kv.key === SENTINEL_KEY) continue;
      if (revision > opened && header !== revision) this.texts.push(`with R+${header - base}:`);
      if (revision > header) this.texts.push("header behind:");
      if (i === 0 && revision === this.#lastRevision) this.texts.push("revision split:");
      if (revision < this.#lastRevision) this.texts.push("out of order:");
      this.#lastRevision = revision;
      this.texts.push(textOf(event, base));
    }
  }
}
