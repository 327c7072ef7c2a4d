/**
 * Journals record who changed the keys under a prefix, when, and from which value. They are part
 * of the snapshot's header, so compaction, ranges, watches and hashes of keys never see them.
 *
 * {@linkcode JournalTable} holds a `Journal` per prefix, `EntryDraft` encodes a revision for one,
 * and `queries.ts` reads them.
 *
 * @module
 */
import { partitionPoint } from "../../../base/binary_search.ts";
import type { ByteReader } from "../../../base/byte_reader.ts";
import { ByteWriter } from "../../../base/byte_writer.ts";
import {
  compareBytes,
  EMPTY_BYTES,
  equalBytes,
  isFromKey,
  prefixEnd,
  startsWith,
} from "../../../base/bytes.ts";
import { JOURNAL_LEVEL } from "../../../base/level.ts";
import { encodeUtf8 } from "../../../base/utf8.ts";
import { CommandKind } from "../../../proto/command.ts";
import {
  JOURNAL_BYTES_DEFAULT,
  JOURNAL_BYTES_MIN,
  JOURNAL_PREFIX_BYTES_MAX,
  JOURNALS_BYTES_MAX,
  type KeepRequest,
  type KeepResponse,
} from "../../../proto/journal.ts";
import type { ChangeStamp } from "../../../proto/stamp.ts";
import { isSingleKey, type KeyRange } from "../../mvcc/key_interval.ts";
import type { MvccStore, StoreListener } from "../../mvcc/store.ts";
import type { SnapshotPart } from "../machine_snapshot.ts";
import type { Reason } from "../result.ts";
import { type EntryHead, EntryKind, UNKNOWN_TIME, writeHead } from "./entry.ts";
import { EntryDraft } from "./entry_draft.ts";
import { Journal } from "./journal.ts";

/** Checks a request without the journals, so the API runs it before it raises the level. */
export function checkKeepRequest({ key, budgetBytes }: KeepRequest): Reason | null {
  const isBudget = budgetBytes === 0 ||
    budgetBytes >= JOURNAL_BYTES_MIN && budgetBytes <= JOURNALS_BYTES_MAX;
  const isPrefix = key.length > 0 && key.length <= JOURNAL_PREFIX_BYTES_MAX;
  return isBudget && isPrefix ? null : "invalid journal";
}

/**
 * All journals of a store. It listens to the store only while it has one.
 *
 * Invariant: the journals are sorted by prefix, and no prefix starts with another.
 */
export class JournalTable implements SnapshotPart, StoreListener {
  /** The stamp of the command that is being applied, if it has one. */
  stamp: ChangeStamp | undefined;
  /** The name of that command's user, or empty. */
  #user = "";
  #isLeaseExpiry = false;
  readonly #store: MvccStore;
  readonly #writer = new ByteWriter();
  #journals: readonly Journal[] = [];
  #author = { name: "", bytes: EMPTY_BYTES };

  constructor(store: MvccStore) {
    this.#store = store;
  }

  /** The journals, in the order of their prefixes. */
  get all(): readonly Journal[] {
    return this.#journals;
  }

  /** Whether a journal exists, so that proposers must stamp their commands. */
  get needsStamps(): boolean {
    return this.#journals.length > 0;
  }

  /** The size of all entries. */
  get usedBytes(): number {
    return this.#journals.reduce((sum, { usedBytes }) => sum + usedBytes, 0);
  }

  /** The sum of all budgets. */
  get budgetBytes(): number {
    return this.#journals.reduce((sum, { budgetBytes }) => sum + budgetBytes, 0);
  }

  /** Call it before each command is applied, once `stamp` is set. */
  begin(kind: CommandKind, user: { readonly name: string } | null): void {
    this.#user = user?.name ?? "";
    this.#isLeaseExpiry = kind === CommandKind.LeaseExpire;
  }

  /** The journal that records every key of a range, or null. */
  covering({ key, rangeEnd }: KeyRange): Journal | null {
    const journal = this.#journalOf(key);
    if (journal === null || isSingleKey(rangeEnd)) return journal;
    const end = prefixEnd(journal.prefix);
    const isInside = isFromKey(end) || !isFromKey(rangeEnd) && compareBytes(rangeEnd, end) <= 0;
    return isInside ? journal : null;
  }

  #journalOf(key: Uint8Array): Journal | null {
    const journals = this.#journals;
    const at = partitionPoint(journals.length, (i) => compareBytes(journals[i].prefix, key) <= 0);
    return at > 0 && startsWith(key, journals[at - 1].prefix) ? journals[at - 1] : null;
  }

  /** Creates, resizes or erases a journal. If it returns a reason, nothing has changed. */
  keep(request: KeepRequest): Omit<KeepResponse, "header"> | Reason {
    const reason = checkKeepRequest(request);
    if (reason !== null) return reason;
    const { key: prefix } = request;
    const existing = this.#journals.find((it) => equalBytes(it.prefix, prefix));
    const others = this.#journals.filter((it) => it !== existing);
    // Safety: this includes an erasure, which would otherwise succeed and leave the values.
    if (others.some((it) => startsWith(it.prefix, prefix) || startsWith(prefix, it.prefix))) {
      return "journals overlap";
    }
    const response = { existed: existing !== undefined };
    if (request.erase) {
      this.#set(others);
      return response;
    }
    const budgetBytes = request.budgetBytes || (existing?.budgetBytes ?? JOURNAL_BYTES_DEFAULT);
    const othersBytes = this.budgetBytes - (existing?.budgetBytes ?? 0);
    if (othersBytes + budgetBytes > JOURNALS_BYTES_MAX) return "journals too large";
    if (existing !== undefined) existing.resize(budgetBytes);
    else {
      const start = { since: this.#store.revision, sinceMs: this.stamp?.atMs ?? UNKNOWN_TIME };
      const created = new Journal(prefix.slice(), budgetBytes, start);
      this.#set([...others, created].sort((a, b) => compareBytes(a.prefix, b.prefix)));
    }
    return response;
  }

  #set(journals: readonly Journal[]): void {
    this.#journals = journals;
    const others = this.#store.listeners.filter((listener) => listener !== this);
    this.#store.listeners = journals.length === 0 ? others : [...others, this];
  }

  /** Records the revision's changes in the journals of their keys. */
  onCommit(revision: number, changes: number): void {
    const store = this.#store;
    let drafts: EntryDraft[] | undefined;
    for (const reader = store.log.readFrom(revision); reader.next();) {
      const journal = this.#journalOf(reader.segment.key(reader.offset));
      if (journal === null) continue;
      let draft = drafts?.findLast((it) => it.journal === journal);
      if (draft === undefined) {
        // Most revisions change one journal, and allocate no buffer.
        const writer = drafts === undefined ? this.#writer : new ByteWriter();
        draft = new EntryDraft(store, journal, this.#headFor(journal, revision), writer);
        (drafts ??= []).push(draft);
      }
      draft.add(reader.segment, reader.offset, changes === 1);
    }
    for (const draft of drafts ?? []) draft.finish();
  }

  #headFor(journal: Journal, revision: number): EntryHead {
    const { stamp } = this;
    // Without a stamp, the user may only have issued the author's token.
    // Safety: a subject always follows a slash, so that it cannot pass for a user.
    const name = stamp === undefined ? "" : this.#user + (stamp.subject && `/${stamp.subject}`);
    if (name !== this.#author.name) this.#author = { name, bytes: encodeUtf8(name) };
    return {
      kind: this.#isLeaseExpiry || stamp?.isExpiry ? EntryKind.Expiry : EntryKind.Write,
      revision,
      atMs: journal.timeFor(stamp?.atMs ?? UNKNOWN_TIME),
      by: this.#author.bytes,
    };
  }

  /** Records the revisions that a restore has skipped, whose states the journals never saw. */
  onSkip(revisionBefore: number): void {
    const { revision } = this.#store;
    const head = { kind: EntryKind.Skip, revision, atMs: UNKNOWN_TIME, by: EMPTY_BYTES };
    const writer = new ByteWriter();
    writeHead(writer, head);
    writer.varint(revisionBefore);
    for (const journal of this.#journals) journal.append(head, writer.view());
  }

  onCompact(): void {}

  onRestore(): void {}

  /** The same journals without entries, for a store that has lost keys at `revision`. */
  restartedAt(revision: number): Pick<SnapshotPart, "snapshot"> {
    const start = { since: revision, sinceMs: UNKNOWN_TIME };
    const journals = this.#journals.map((it) => new Journal(it.prefix, it.budgetBytes, start));
    return { snapshot: (writer, level) => writeJournals(writer, level, journals) };
  }

  snapshot(writer: ByteWriter, level: number): void {
    writeJournals(writer, level, this.#journals);
  }

  restore(reader: ByteReader, level: number): void {
    const journals: Journal[] = [];
    for (let left = level < JOURNAL_LEVEL ? 0 : reader.varint(); left > 0; left--) {
      journals.push(Journal.read(reader));
    }
    this.#set(journals);
  }
}

function writeJournals(writer: ByteWriter, level: number, journals: readonly Journal[]): void {
  if (level < JOURNAL_LEVEL) return;
  writer.varint(journals.length);
  for (const journal of journals) journal.write(writer);
}
