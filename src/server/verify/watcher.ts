/** The watch workload, whose record is also the model for all other checks. */
import { CompactedError, HistoryChangedError } from "../../client/mod.ts";
import { reportsFailovers } from "../../client/watch/watch_history.ts";
import { pause } from "../../platform/wait.ts";
import { type Context, type Participant, tolerate } from "./context.ts";
import type { Tally } from "./guarantees.ts";
import { type Batch, describeChanges, describeKey, History, type Version } from "./history.ts";

const RETRY_MS = 200;

/** Options of a {@linkcode Watcher}. */
export interface WatcherOptions {
  /** Called for each batch. */
  readonly onBatch?: (batch: Batch) => void;
  /**
   * Closes the watch for this long from time to time, and then catches up. It first stays open for
   * as long, or it would fall ever further behind a busy store.
   */
  readonly absenceMs?: number;
}

/** Records every change of a client's keys. */
export class Watcher {
  /** A new history begins whenever compaction has overtaken the watch. */
  readonly histories: History[] = [];
  readonly name: string;
  readonly participant: Participant;
  readonly #context: Context;
  readonly #options: WatcherOptions;
  /** Whether the store reports its database's failovers as changes of its history. */
  #seesFailovers = false;

  constructor(
    name: string,
    participant: Participant,
    context: Context,
    options: WatcherOptions = {},
  ) {
    this.name = name;
    this.participant = participant;
    this.#context = context;
    this.#options = options;
  }

  /** The last revision that it has recorded. */
  get revision(): number {
    return this.histories.at(-1)?.lastRevision ?? 0;
  }

  /**
   * Begins a history with a read of all keys.
   * @throws {KvorumError}
   */
  async load(signal?: AbortSignal): Promise<void> {
    this.histories.push(
      new History(await this.participant.client.range({ all: true }, { signal })),
    );
  }

  /** Watches until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, tally } = this.#context;
    let needsLoad = this.histories.length === 0;
    while (!signal.aborted) {
      try {
        if (needsLoad) await this.load(signal);
        needsLoad = false;
        await this.#follow(this.histories.at(-1)!, signal);
        await pause(clock, this.#options.absenceMs ?? 0, signal);
      } catch (error) {
        // A database's failover may have lost nothing, so the checks of the events decide.
        if (error instanceof HistoryChangedError && this.#seesFailovers) continue;
        if (error instanceof HistoryChangedError) {
          const evidence = `${this.name} had seen revision ${this.revision}: ${error.message}`;
          return tally.violate("durability", "The store has lost its history", evidence);
        }
        if (error instanceof CompactedError) needsLoad = true;
        else tolerate(this.#context, error, signal);
        await pause(clock, RETRY_MS, signal);
      }
    }
  }

  async #follow(history: History, signal: AbortSignal): Promise<void> {
    const { clock, prng } = this.#context;
    const { onBatch, absenceMs } = this.#options;
    const options = { startRevision: history.lastRevision + 1, previous: true, signal };
    const mayCloseMs = clock.nowMs() + (absenceMs ?? Infinity);
    const watch = this.participant.client.watch({ all: true }, options);
    await watch.opened();
    this.#seesFailovers = reportsFailovers(watch.source?.members ?? []);
    for await (const delivered of watch) {
      const batch = history.append(delivered, clock.nowMs());
      onBatch?.(batch);
      if (batch.receivedMs >= mayCloseMs && prng.chance(1 / 50)) return;
    }
  }
}

/** Checks that each watcher's events follow from one another, and equal those of the first. */
export function checkWatchers(watchers: readonly Watcher[], tally: Tally): void {
  const [first, ...others] = watchers;
  for (const { name, histories } of watchers) {
    for (const history of histories) checkContinuity(name, history, tally);
  }
  for (const other of others) {
    checkAgreement(first, other, tally);
    checkAgreement(other, first, tally);
  }
}

/** A read of all keys. */
export interface FinalRead {
  readonly reader: string;
  readonly revision: number;
  readonly keys: ReadonlyMap<string, Version>;
}

/**
 * Checks that a watcher's events add up to a read. Only this finds a key's last event missing.
 * @param finalRevision A write that followed the read, before which every due key has expired.
 */
export function checkFinalRead(
  read: FinalRead,
  finalRevision: number,
  { name, histories }: Watcher,
  tally: Tally,
): void {
  const { reader, revision, keys } = read;
  const history = histories.find((it) => it.hasStateAt(revision) && it.hasStateAt(finalRevision));
  if (history === undefined) return;
  for (const key of new Set([...keys.keys(), ...history.keys()])) {
    const [found, recorded] = [keys.get(key) ?? null, history.keyAt(key, revision)];
    if (describeKey(key, found) === describeKey(key, recorded)) continue;
    // While a database rejects writes, a read leaves out expired keys whose deletion is yet to
    // come.
    if (found === null && recorded?.isLeased && history.keyAt(key, Infinity) === null) continue;
    tally.violate(
      "watches",
      "The events of a watch do not add up to the final state",
      `${name} had seen, at revision ${revision}: ${describeKey(key, recorded)}`,
      `${reader} read at that revision: ${describeKey(key, found)}`,
    );
  }
}

function checkContinuity(name: string, history: History, tally: Tally): void {
  let lastRevision = history.firstRevision;
  for (const batch of history.batches) {
    const { revision, changes } = batch;
    const violate = (summary: string, earlier: string) =>
      tally.violate(
        "watches",
        summary,
        `${name} had seen ${earlier}`,
        `${name} then saw, at revision ${revision}: ${describeChanges(batch)}`,
      );
    tally.count("watches");
    if (revision <= lastRevision) violate("A watch went backwards", `revision ${lastRevision}`);
    lastRevision = revision;
    for (const { key, value, version, previousRevision } of changes) {
      const before = history.keyAt(key, revision - 1);
      const isNext = value === null ? before !== null : version === (before?.version ?? 0) + 1;
      // An event lacks its previous version if that is compacted.
      const namesOther = previousRevision !== null && previousRevision !== before?.modRevision;
      if (!isNext || namesOther) violate("A watch skipped an event", describeKey(key, before));
    }
  }
}

/** Checks that `other` saw each batch of `one`, unless it was compacted first. */
function checkAgreement(one: Watcher, other: Watcher, tally: Tally): void {
  for (const batch of one.histories.flatMap(({ batches }) => batches)) {
    const { revision } = batch;
    const history = other.histories.find((it) => it.hasEventsOf(revision));
    if (history === undefined) continue;
    const [seen, seenByOther] = [batch, history.batchAt(revision)].map(describeChanges);
    if (seen === seenByOther) continue;
    tally.violate(
      "watches",
      `Two watches disagree about revision ${revision}`,
      `${one.name} saw ${seen}`,
      `${other.name} saw ${seenByOther}`,
    );
  }
}
