/**
 * The keys of a queue, as `extras/jobs/layout/keys.ts` describes them. Names and IDs are
 * strings with one character per byte.
 *
 * Safety: everything in this folder is part of the log's format. Other behaviour needs another
 * command.
 */
import { EMPTY_BYTES, latin1, prefixEnd } from "../../../base/bytes.ts";
import { create } from "../../../proto/codec.ts";
import type { FinishedJob, NextRequest, QueueName } from "../../../proto/jobs.ts";
import { PutRequest, type RequestOp, type TxnRequest } from "../../../proto/kv.ts";
import type { KeyRange } from "../../mvcc/key_interval.ts";
import { keyBytes } from "./key_arena.ts";

/** A time of etcd's queue or of ours, or a priority and a sequence number. */
const ITEM = String.raw`(?:\d{19}|\d{23}|\d{5}/\d{16})`;
const ITEM_ID = /* @__PURE__ */ new RegExp(`^${ITEM}$`);
/** An item's ID, followed by a revision or by a random number and a due time. */
export const JOB_ID: RegExp = /* @__PURE__ */ new RegExp(String.raw`^${ITEM}\.\d{1,64}$`);
const DUE_DIGITS = 16;

/** The folders below `__QUEUE/`. */
type Folder = ".active" | ".data" | ".failed" | ".ids" | ".retry" | ".trace" | "hands" | "taken";

/** The keys of one queue. */
export class QueueKeys {
  /** The prefix of the items. */
  readonly itemPrefix: string;
  /** The prefix of all other keys. */
  readonly prefix: string;

  constructor({ namespace, queue }: QueueName) {
    this.itemPrefix = `${latin1(namespace)}${latin1(queue)}/`;
    this.prefix = `${latin1(namespace)}__${latin1(queue)}/`;
  }

  /** Contains every item, and possibly the keys of a queue with a longer name. */
  get items(): KeyRange {
    return {
      key: keyBytes(`${this.itemPrefix}0`),
      rangeEnd: keyBytes(`${this.itemPrefix}:`),
    };
  }

  /** Both ranges that hold keys of the queue. */
  get ranges(): KeyRange[] {
    return [this.items, withPrefix(keyBytes(this.prefix))];
  }

  /** The records of the jobs that may run now, by priority. */
  get ready(): KeyRange {
    return this.between(".retry", "0.", "0/");
  }

  keyOf(folder: Folder, name: string): Uint8Array {
    return keyBytes(`${this.prefix}${folder}/${name}`);
  }

  /** The claim that belongs to a key below `.active`. */
  claimKeyOf(activeKey: Uint8Array): Uint8Array {
    return this.keyOf("hands", latin1(activeKey).slice(`${this.prefix}.active/`.length));
  }

  /** A range of a folder. By default, the names that start with a digit. */
  between(folder: Folder, from = "0", before = ":"): KeyRange {
    return { key: this.keyOf(folder, from), rangeEnd: this.keyOf(folder, before) };
  }

  /** The scheduled records that are due by `nowMs`, by due time. */
  dueBy(nowMs: number): KeyRange {
    return this.between(".retry", "00", dueDigits(nowMs + 1));
  }

  /** The other scheduled records. */
  dueAfter(nowMs: number): KeyRange {
    return this.between(".retry", dueDigits(nowMs + 1));
  }

  /** The parts of a job's value, followed by the hint to its due time. */
  dataOf(id: string): KeyRange {
    return withPrefix(this.keyOf(".data", `${id}/`));
  }

  firstPartOf(id: string): Uint8Array {
    return this.keyOf(".data", `${id}/00000`);
  }

  /** The keys of a finished job's value. */
  valueKeysOf({ id, hasOnePart }: FinishedJob): KeyRange {
    return hasOnePart ? { key: this.firstPartOf(id), rangeEnd: EMPTY_BYTES } : this.dataOf(id);
  }

  /**
   * The hints to the dead letters that had a `jobId`, which they hold as `encodeURIComponent` does.
   */
  failedOf(jobId: Uint8Array): KeyRange {
    const escape = (it: string) =>
      `%${it.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
    return withPrefix(this.keyOf(".failed", `${latin1(jobId).replace(/[^\w!'()*.~-]/g, escape)}/`));
  }

  /**
   * The ID of the job that an item or a record below `.retry` stands for. Null for any other key.
   */
  idOf(name: string, modRevision: number): string | null {
    if (name.startsWith(this.itemPrefix)) {
      const itemId = name.slice(this.itemPrefix.length);
      return ITEM_ID.test(itemId) ? `${itemId}.${modRevision}` : null;
    }
    const retry = `${this.prefix}.retry/`;
    const id = name.slice(retry.length + DUE_DIGITS + 1);
    return name.startsWith(retry) && JOB_ID.test(id) ? id : null;
  }

  /** The due time in the key of a scheduled record; zero if it has none. */
  dueMsOf(name: string): number {
    const digits = name.slice(`${this.prefix}.retry/`.length).slice(0, DUE_DIGITS);
    return /^\d+$/.test(digits) ? Math.min(Number(digits), Number.MAX_SAFE_INTEGER) : 0;
  }
}

/** The item's part of a job's ID. */
export function itemIdOf(id: string): string {
  return id.slice(0, id.indexOf("."));
}

/**
 * An etcd transaction that covers every key and lease that a `Next` may read or write. Permissions
 * and footprints judge it in place of the command, whose keys are unknown until it is applied.
 */
export function outlineOfNext(request: NextRequest): TxnRequest {
  const { ranges } = new QueueKeys(request);
  const success: RequestOp[] = [
    ...ranges.map((range) => ({ requestDeleteRange: { ...range, prevKv: true } })),
    { requestPut: create(PutRequest, { key: ranges[1].key, lease: request.lease }) },
    ...request.txn === undefined ? [] : [{ requestTxn: request.txn }],
  ];
  return { compare: [], success, failure: [] };
}

function withPrefix(key: Uint8Array): KeyRange {
  return { key, rangeEnd: prefixEnd(key) };
}

function dueDigits(dueMs: number): string {
  return String(Math.max(0, dueMs)).padStart(DUE_DIGITS, "0");
}
