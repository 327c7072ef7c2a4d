import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { KeyValue, KvorumClient } from "../../client/mod.ts";
import { keyAfter, prefixEnd } from "../../base/bytes.ts";
import {
  decodeStored,
  entriesPrefix,
  readRecord,
  recordKey,
} from "../../core/state_machine/databases/layout.ts";
import { useAttempt } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { keyText } from "./key_text.ts";
import { valueText } from "./value_text.ts";

/** Entries per request. Each can be 64 kB. */
const PAGE_ENTRIES = 25;

/** An entry as the page shows it. */
interface Entry {
  readonly stored: Uint8Array;
  readonly key: string;
  readonly value: string;
}

/** Reads the entries after the stored key `last`, or from the start if that is null. */
async function readEntries(
  client: KvorumClient,
  name: string,
  last: Uint8Array | null,
): Promise<{ entries: Entry[]; more: boolean }> {
  const record = readRecord((await client.get(recordKey(name)))?.value ?? new Uint8Array());
  if (record === null) throw new Error("The database was dropped");
  const prefix = entriesPrefix(record.id);
  const from = last === null ? prefix : keyAfter(last);
  const range = { from, to: prefixEnd(prefix) };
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
  const read = (before: readonly Entry[]) =>
    attempt(async () => {
      const { entries, more } = await readEntries(client, name, before.at(-1)?.stored ?? null);
      setEntries([...before, ...entries]);
      setHasMore(more);
    });
  const readAgain = () => {
    read([]);
    onRead();
  };
  useEffect(readAgain, [client, name]);
  return (
    <>
      <dl class="entries-of">
        {entries.map(({ key, value }) => (
          <div key={key}>
            <dt>
              <code>{key}</code>
            </dt>
            <dd>
              <pre>{value}</pre>
            </dd>
          </div>
        ))}
      </dl>
      <Problem text={problem} />
      {!isBusy && entries.length === 0 && problem === "" && <p class="hint">No entries.</p>}
      <div class="actions">
        {hasMore && (
          <button type="button" disabled={isBusy} onClick={() => read(entries)}>More</button>
        )}
        <button type="button" disabled={isBusy} onClick={readAgain}>Refresh</button>
      </div>
    </>
  );
}
