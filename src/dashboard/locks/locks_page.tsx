/** The Locks page. With the URL parameter `name`, it shows only that lock. */
import type { VNode } from "preact";
import { keyToText } from "../../base/key_text.ts";
import { encodeUtf8 } from "../../base/utf8.ts";
import { LEASES_POLL_MS } from "../leases/leases.ts";
import type { PageProps } from "../page_props.ts";
import { readableRanges } from "../session/permitted_ranges.ts";
import { submitHandler } from "../ui/forms.ts";
import { usePolledQuery } from "../ui/hooks.ts";
import { pageOf, Pager } from "../ui/pager.tsx";
import { hrefOf } from "../ui/route.ts";
import { Table } from "../ui/table.tsx";
import { findLocks, type LockQueue, lookUpLocks } from "./locks.ts";

/** Each lock with its holder and its queue of waiters, as far as the user may read them. */
export function LocksPage(props: PageProps): VNode {
  // The key discards the result for another name, which would otherwise outlast a failed lookup.
  return <Locks key={props.params.name} {...props} />;
}

function Locks({ client, principal, params }: PageProps): VNode {
  const { name, page } = params;
  const read = async (signal: AbortSignal) =>
    name === undefined
      ? await findLocks(client, readableRanges({ all: true }, principal), page, signal)
      : { ...pageOf(await lookUpLocks(client, name), page), hasBinaryNames: false };
  const { data, problem } = usePolledQuery(read, [client, principal, name, page], LEASES_POLL_MS);
  const openByName = submitHandler((field) => {
    location.hash = hrefOf("locks", { name: field("lock") || undefined });
  });
  return (
    <main>
      <section class="leases locks" aria-labelledby="locks-title">
        <h2 id="locks-title">Locks and elections</h2>
        <form class="actions" onSubmit={openByName}>
          <input
            name="lock"
            aria-label="Lock name"
            placeholder="All locks"
            defaultValue={name}
          />
          <button type="submit">Show</button>
        </form>
        {problem !== "" && <p class="news failed">Cannot refresh: {problem}</p>}
        {data === null
          ? problem === "" && <p class="hint">Searching…</p>
          : <Pager page={data} route={{ page: "locks", params }} />}
        {data?.items.map((lock) => <Queue key={lock.name} {...lock} />)}
        {problem === "" && data?.total === 0 && (
          <p class="hint">
            No held locks were found.
          </p>
        )}
        {!!data?.items.length && (
          <p class="hint">To release a lock, select its holder's lease and revoke it.</p>
        )}
        {data?.hasBinaryNames && (
          <p class="hint">Locks whose names are not UTF-8 appear only under Keys.</p>
        )}
      </section>
    </main>
  );
}

function Queue({ name, contenders, more }: LockQueue): VNode {
  const title = keyToText(encodeUtf8(name));
  const holderCount = contenders.filter(({ isHolder }) => isHolder).length;
  return (
    <>
      <h3>{title}</h3>
      <Table
        label={title}
        headings={["Place", "Label", "Mode", "Lease", "Fencing token"]}
        rows={contenders.map(({ lease, label, mode, token, isHolder }, i) => [
          isHolder ? <strong key="place">Holder</strong> : `Waiter ${i - holderCount + 1}`,
          label,
          mode,
          <a key="lease" href={hrefOf("leases", { lease })}>{lease}</a>,
          `${token}`,
        ])}
      />
      {contenders.length === 0 && <p class="hint">This lock is free.</p>}
      {more && <p class="hint">Later callers are not shown.</p>}
    </>
  );
}
