/** Which keys are the items of a queue, and in which order they are delivered. */
import { concatBytes } from "../../../base/bytes.ts";
import { checkString } from "../../../client/calls/arguments.ts";
import type { KvorumClient, WaitOptions } from "../../../client/client.ts";
import type { Data } from "../../../client/data.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import type { RangeResult } from "../../../client/kv/results.ts";
import { isUnorderedItem, unorderedSearchEnd } from "./first_layout.ts";

/** After `name/`: a timestamp of etcd's queue or of ours, or a priority and a sequence number. */
const ITEM_ID = /^(?:\d{19}|\d{23}|\d{5}\/\d{16})$/;
/** After `name/`: a time of etcd's queue. Users' own records have such IDs too. */
const ETCD_ITEM_ID = /^\d{19}$/;
/** The priority of items that have none: they come after all others. */
export const NO_PRIORITY = 100_000;
/** The most keys per request while searching for items among other keys. */
const SEARCH_PAGE_SIZE = 1_000;
/** After `name/`: a folder of printable ASCII that holds no item, because it is not a priority. */
const FOREIGN_FOLDER = /^(?:\d{5}\/|(?!\d{5}\/))[ -.0-~]*(?=\/)/;
/** After `name/`: a timed item of a nested queue whose name looks like a priority. */
const FOREIGN_TIMED_ITEM = /^\d{5}\/1(?:\d{18}|\d{22})$/;

/**
 * At least this many keys are read from the head of a queue and ordered by revision. Reading in key
 * order keeps the cost independent of the backlog; `enqueue` makes the two orders agree.
 */
export const HEAD_SIZE = 16;

/** Whether the part of a key after `name/` can be an item's, in a queue with any options. */
export function isItemId(id: string): boolean {
  return ITEM_ID.test(id);
}

/** Whether the part of a key after `name/` is an item's only with the option `etcdItems`. */
export function isEtcdItemId(id: string): boolean {
  return ETCD_ITEM_ID.test(id);
}

/** An item's priority. Items without one come after all others. */
export function priorityOf(id: string): number {
  return id[5] === "/" ? Number(id.slice(0, 5)) : NO_PRIORITY;
}

/** The keys that continue a prefix with a digit. */
export function digitsAfter(prefix: string): { readonly from: string; readonly to: string } {
  return { from: `${prefix}0`, to: `${prefix}:` };
}

/** The smallest key after a key. */
export function keyAfter({ key }: KeyValue): Uint8Array {
  return concatBytes([key, new Uint8Array(1)]);
}

/** An item, and its key after `name/`. */
export interface Item {
  readonly id: string;
  readonly kv: KeyValue;
}

/** The items of one queue. */
export class QueueItems {
  readonly prefix: string;
  /** Contains every item, and possibly other keys. */
  readonly range: { readonly from: Data; readonly to: Data };
  /** The queue's option `etcdItems`. */
  readonly acceptsEtcdItems: boolean;

  constructor(name: string, acceptsEtcdItems: boolean) {
    this.acceptsEtcdItems = acceptsEtcdItems;
    this.prefix = `${checkString(name)}/`;
    this.range = digitsAfter(this.prefix);
  }

  idOf({ name }: KeyValue): string {
    return name.slice(this.prefix.length);
  }

  /** Whether the part of a key after `name/` is an item's. Other keys belong to other users. */
  accepts(id: string): boolean {
    return isItemId(id) && (this.acceptsEtcdItems || !isEtcdItemId(id));
  }

  /** The items among some keys, in delivery order. */
  among(kvs: readonly KeyValue[]): Item[] {
    return kvs.map((kv) => ({ kv, id: this.idOf(kv) }))
      .filter(({ id }) => this.accepts(id))
      .sort((a, b) => priorityOf(a.id) - priorityOf(b.id) || a.kv.modRevision - b.kv.modRevision);
  }

  /** Whether all keys are items of one priority, whose key order is their order of arrival. */
  isUniform(kvs: readonly KeyValue[]): boolean {
    const ids = kvs.map((kv) => this.idOf(kv));
    return ids.every((id) =>
      this.accepts(id) && !isUnorderedItem(id) && priorityOf(id) === priorityOf(ids[0])
    );
  }

  /**
   * The first items in delivery order, given the first keys of the queue in key order.
   * @param keysOnly Whether the page lacks values. If it holds no item, the result always does.
   */
  async first(
    client: KvorumClient,
    page: RangeResult,
    keysOnly: boolean,
    signal: WaitOptions["signal"],
  ): Promise<Item[]> {
    const items = this.among(page.kvs);
    if (items.length === 0) return await this.#beyond(client, page, signal);
    const lastId = this.idOf(page.kvs.findLast((kv) => this.accepts(this.idOf(kv))) as KeyValue);
    if (!page.more || !isUnorderedItem(lastId)) return items;
    // Items with a lower revision may follow the page.
    const from = keyAfter(page.kvs[page.kvs.length - 1]);
    const to = this.prefix + unorderedSearchEnd(lastId, page.count);
    const limit = page.kvs.length;
    const { kvs } = await client.range({ from, to }, { sortBy: "mod", limit, keysOnly, signal });
    return this.among([...page.kvs, ...kvs]).slice(0, limit);
  }

  /** The first items, without values, that follow a page which holds none. */
  async #beyond(
    client: KvorumClient,
    page: RangeResult,
    signal: WaitOptions["signal"],
  ): Promise<Item[]> {
    for (let limit = HEAD_SIZE; page.more; limit = Math.min(2 * limit, SEARCH_PAGE_SIZE)) {
      const range = { from: this.searchAfter(page.kvs[page.kvs.length - 1]), to: this.range.to };
      page = await client.range(range, { limit, keysOnly: true, signal });
      const items = this.among(page.kvs);
      if (items.length > 0) return items;
    }
    return [];
  }

  /** Where to continue a search after a key. It skips the whole backlog of a nested queue. */
  searchAfter(kv: KeyValue): Data {
    const id = this.idOf(kv);
    // Sequence numbers start at zero in an empty priority, and stay far below such a time.
    if (FOREIGN_TIMED_ITEM.test(id)) return `${this.prefix}${id.slice(0, 5)}/2`;
    const folder = FOREIGN_FOLDER.exec(id);
    // "0" is the character after "/".
    return folder === null ? keyAfter(kv) : `${this.prefix}${folder[0]}0`;
  }
}
