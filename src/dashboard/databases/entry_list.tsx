import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { escapeMisleading } from "../../base/key_text.ts";
import type { KeyValue, KvorumClient } from "../../client/mod.ts";
import { concatBytes, keyAfter } from "../../base/bytes.ts";
import {
  decodeStored,
  entriesPrefix,
  readRecord,
  recordKey,
} from "../../core/state_machine/databases/layout.ts";
import { encodeKey } from "../../extras/deno_kv/keys.ts";
import { submitHandler } from "../ui/forms.ts";
import { useAttempt } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { keyText, parseKeyText } from "./key_text.ts";
import { valueText } from "./value_text.ts";

/** Entries per request. Each can be 64 kB. */
const PAGE_ENTRIES = 25;

/** An entry as the page shows it. */
interface Entry {
  readonly stored: Uint8Array;
  readonly key: string;
  readonly value: string;
}

/** Reads the entries that start with `filter`: after the stored key `last`, or from the first. */
async function readEntries(
  client: KvorumClient,
  name: string,
  filter: string,
  last: Uint8Array | null,
): Promise<{ entries: Entry[]; more: boolean }> {
  const record = readRecord((await client.get(recordKey(name)))?.value ?? new Uint8Array());
  if (record === null) throw new Error("The database was dropped");
  const prefix = entriesPrefix(record.id);
  const first = concatBytes([prefix, encodeKey(parseKeyText(filter))]);
  // No part of a key starts with 0xff. That byte continues a string after a zero byte.
  const to = concatBytes([first, Uint8Array.of(0xff)]);
  const range = { from: last === null ? first : keyAfter(last), to };
  const { kvs, more } = await client.range(range, { limit: PAGE_ENTRIES });
  return { entries: kvs.map((kv) => toEntry(kv, prefix.length)), more };
}

function toEntry({ key, value }: KeyValue, prefixLength: number): Entry {
  const { encoding, data } = decodeStored(value);
  return {
    stored: key,
    key: keyText(key.subarray(prefixLength)),
    value: valueText(encoding, data),
  };
}

interface EntryListProps {
  readonly client: KvorumClient;
  /** The name of the database. */
  readonly name: string;
  /** Called when the entries are reloaded. */
  readonly onRead: () => void;
}

/** The entries of a database, with keys and values written as JavaScript. */
export function EntryList({ client, name, onRead }: EntryListProps): VNode {
  const [entries, setEntries] = useState<readonly Entry[]>([]);
  const [hasMore, setHasMore] = useState(false);
  const { isBusy, problem, attempt } = useAttempt();
  const [filter, setFilter] = useState("");
  const read = (before: readonly Entry[], prefix = filter) =>
    attempt(async () => {
      const { entries, more } = await readEntries(
        client,
        name,
        prefix,
        before.at(-1)?.stored ?? null,
      );
      setEntries([...before, ...entries]);
      setHasMore(more);
      setFilter(prefix);
    });
  const readAgain = () => {
    read([]);
    onRead();
  };
  useEffect(readAgain, [client, name]);
  return (
    <>
      <form class="new" onSubmit={submitHandler((field) => isBusy || read([], field("prefix")))}>
        <label>
          Key prefix
          <input
            name="prefix"
            placeholder='["users", 7]'
            autocomplete="off"
            autocapitalize="none"
          />
        </label>
        <button type="submit">Filter</button>
      </form>
      <dl class="entries-of">
        {entries.map(({ key, value }) => (
          <div key={key}>
            <dt>
              <code>{escapeMisleading(key)}</code>
            </dt>
            <dd>
              <pre>{escapeMisleading(value)}</pre>
            </dd>
          </div>
        ))}
      </dl>
      <Problem text={problem} />
      {!isBusy && entries.length === 0 && problem === "" && (
        <p class="hint">No entries{filter !== "" && " have this prefix"}.</p>
      )}
      <div class="actions">
        {hasMore && (
          <button type="button" disabled={isBusy} onClick={() => read(entries)}>More</button>
        )}
        <button type="button" disabled={isBusy} onClick={readAgain}>Refresh</button>
      </div>
    </>
  );
}
