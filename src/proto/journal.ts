/** Kvorum's own service for journals, which record the changes under a prefix. */
import { HEADER } from "./header.ts";
import { KeyValue } from "./key_value.ts";
import { ADMIN, Empty, KEY_READ, service, STATUS, unary } from "./rpc.ts";
import {
  bool,
  bytes,
  defineMessage,
  enumeration,
  int64,
  message,
  type MessageOf,
  repeated,
  string,
} from "./schema.ts";

/** The budget of a new journal that names none. */
export const JOURNAL_BYTES_DEFAULT = 1_048_576;
/** The smallest budget. It also bounds the number of journals. */
export const JOURNAL_BYTES_MIN = 4_096;
/** The budgets of all journals together. Every snapshot's header holds them in full. */
export const JOURNALS_BYTES_MAX: number = 4 * 1_048_576;
/** The longest prefix of a journal, which its budget does not count. */
export const JOURNAL_PREFIX_BYTES_MAX = 1_024;

/** Turns the journal of a prefix on or off, or changes its budget. */
export const KeepRequest = /* @__PURE__ */ defineMessage(() => ({
  /** The prefix. */
  key: bytes(1),
  /** Zero keeps the budget of an existing journal, and gives a new one the default. */
  budgetBytes: int64(2),
  /** Whether to erase the journal instead. */
  erase: bool(3),
}));
export type KeepRequest = MessageOf<typeof KeepRequest>;

/** The response to {@linkcode KeepRequest}. */
export const KeepResponse = /* @__PURE__ */ defineMessage(() => ({
  header: HEADER,
  /** Whether the prefix had a journal before. */
  existed: bool(2),
}));
export type KeepResponse = MessageOf<typeof KeepResponse>;

/** How far back a journal is complete. */
export const JournalReach = /* @__PURE__ */ defineMessage(() => ({
  /** The journal has every change after this revision. */
  since: int64(1),
  /** The time of that revision, in milliseconds since 1970; zero if it is unknown. */
  sinceMs: int64(2),
}));
export type JournalReach = MessageOf<typeof JournalReach>;

/** One journal. */
export const JournalStatus = /* @__PURE__ */ defineMessage(() => ({
  prefix: bytes(1),
  budgetBytes: int64(2),
  usedBytes: int64(3),
  reach: message(4, () => JournalReach),
}));
export type JournalStatus = MessageOf<typeof JournalStatus>;

/** All journals, in the order of their prefixes. */
export const JournalsResponse = /* @__PURE__ */ defineMessage(() => ({
  header: HEADER,
  journals: repeated(message(2, () => JournalStatus)),
}));
export type JournalsResponse = MessageOf<typeof JournalsResponse>;

/** What a change was. `TOO_LARGE` stands for a revision whose keys the journal could not keep. */
export const ChangeCause = { PUT: 0, DELETE: 1, EXPIRY: 2, TOO_LARGE: 3 } as const;

/** One change of a key. `before` and `after` omit the key. */
export const JournalChange = /* @__PURE__ */ defineMessage(() => ({
  revision: int64(1),
  /** Milliseconds since 1970; zero if the time is unknown. */
  atMs: int64(2),
  by: string(3),
  cause: enumeration(4, ChangeCause),
  key: bytes(5),
  /** Absent if the key did not exist. */
  before: message(6, () => KeyValue),
  /** Absent if the key was deleted, or if a later revision was too large to keep. */
  after: message(7, () => KeyValue),
  /** With `TOO_LARGE`, the keys that changed; zero if the caller may not read them all. */
  keyCount: int64(8),
}));
export type JournalChange = MessageOf<typeof JournalChange>;

/** A restore from a backup. The changes between the backup and the restore are lost. */
export const JournalRestore = /* @__PURE__ */ defineMessage(() => ({
  /** The restored store's first revision. */
  revision: int64(1),
  backupRevision: int64(2),
  /** Milliseconds since 1970; zero if the time is unknown. */
  atMs: int64(3),
}));
export type JournalRestore = MessageOf<typeof JournalRestore>;

/** Lists the changes of a range, newest first. */
export const ChangesRequest = /* @__PURE__ */ defineMessage(() => ({
  key: bytes(1),
  rangeEnd: bytes(2),
  /** The newest revision to list; zero for the current one. */
  revision: int64(3),
  /** The page ends with the revision that reaches this many changes; zero for no limit. */
  limit: int64(4),
  serializable: bool(5),
}));
export type ChangesRequest = MessageOf<typeof ChangesRequest>;

/** A page of changes. */
export const ChangesResponse = /* @__PURE__ */ defineMessage(() => ({
  header: HEADER,
  /** Absent if no journal covers the whole range. */
  reach: message(2, () => JournalReach),
  changes: repeated(message(3, () => JournalChange)),
  more: bool(4),
  /** The restores among the revisions of this page, newest first. */
  restores: repeated(message(5, () => JournalRestore)),
}));
export type ChangesResponse = MessageOf<typeof ChangesResponse>;

/** Reads how a range differed at a past revision or time. */
export const PastRequest = /* @__PURE__ */ defineMessage(() => ({
  key: bytes(1),
  rangeEnd: bytes(2),
  /** Zero to use `atMs`. */
  revision: int64(3),
  atMs: int64(4),
}));
export type PastRequest = MessageOf<typeof PastRequest>;

/** A key that has changed since a past revision. */
export const PastKey = /* @__PURE__ */ defineMessage(() => ({
  key: bytes(1),
  /** Its version at that revision, without the key. Absent if it did not exist. */
  before: message(2, () => KeyValue),
}));
export type PastKey = MessageOf<typeof PastKey>;

/** The response to {@linkcode PastRequest}, relative to the header's revision. */
export const PastResponse = /* @__PURE__ */ defineMessage(() => ({
  header: HEADER,
  /** Absent if no journal covers the whole range. */
  reach: message(2, () => JournalReach),
  /** The past revision; zero if the journal cannot tell the revision of that time. */
  revision: int64(3),
  /** Whether the journal has every change since then. If not, `changes` is empty. */
  isComplete: bool(4),
  /** In key order. */
  changes: repeated(message(5, () => PastKey)),
  /** Whether a restore has lost the state at that time. */
  isLost: bool(6),
  /** The journal's budget, or zero. A revert needs both limits to tell whether it can be undone. */
  budgetBytes: int64(7),
  /** The size of the largest request that the server accepts. */
  requestBytesMax: int64(8),
}));
export type PastResponse = MessageOf<typeof PastResponse>;

/** The Journal service. */
export const JOURNAL = /* @__PURE__ */ service("kvorum.Journal", "/v3/journal", () => ({
  Keep: unary(150, "keep", KeepRequest, KeepResponse, {
    ...ADMIN,
    keys: "relative",
    isPrefix: true,
  }),
  List: unary(151, "list", Empty, JournalsResponse, { ...STATUS, keys: "absolute" }),
  Changes: unary(152, "changes", ChangesRequest, ChangesResponse, KEY_READ),
  Past: unary(153, "past", PastRequest, PastResponse, KEY_READ),
}));
