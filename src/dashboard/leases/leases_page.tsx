/** The Leases page. The address holds the open `lease`, and the `page` of the list. */
import type { VNode } from "preact";
import { keyLabel } from "../databases/key_text.ts";
import type { PageProps } from "../page_props.ts";
import { readableRanges } from "../session/permitted_ranges.ts";
import { submitHandler } from "../ui/forms.ts";
import { usePolledQuery } from "../ui/hooks.ts";
import { Pager } from "../ui/pager.tsx";
import { hrefOf } from "../ui/route.ts";
import { Table } from "../ui/table.tsx";
import { LeasePane } from "./lease_pane.tsx";
import { type LeaseRow, LEASES_POLL_MS, readLeases } from "./leases.ts";

/** How many of a lease's keys are named. */
const KEYS_MAX = 3;

/** The leases with their keys, as far as the user may read them. */
export function LeasesPage({ client, principal, params }: PageProps): VNode {
  const { page } = params;
  const read = (signal: AbortSignal) =>
    readLeases(client, readableRanges({ all: true }, principal), page, signal);
  const { data, problem, refresh } = usePolledQuery(
    read,
    [client, principal, page],
    LEASES_POLL_MS,
  );
  const leases = data?.items ?? [];
  const find = submitHandler((field) => {
    location.hash = hrefOf("leases", { page, lease: field("lease").trim() });
  });
  return (
    <main>
      {params.lease !== undefined && (
        <LeasePane
          key={params.lease}
          client={client}
          id={params.lease}
          closeHref={hrefOf("leases", { page })}
          onRevoked={refresh}
        />
      )}
      <section class="leases" aria-labelledby="leases-title">
        <h2 id="leases-title">Leases</h2>
        <form class="actions" onSubmit={find}>
          <input
            name="lease"
            aria-label="Lease ID"
            placeholder="Lease ID"
            autocapitalize="none"
            required
          />
          <button type="submit">Find</button>
        </form>
        {data !== null && <Pager page={data} route={{ page: "leases", params }} />}
        {problem !== "" && <p class="news failed">Cannot refresh: {problem}</p>}
        <Table
          label="Leases"
          headings={["Lease", "Time left", "Keys"]}
          rows={leases.map((lease) => [
            linkTo(lease.id, page),
            `${lease.remainingSeconds} of ${lease.ttlSeconds} s`,
            breakAtSlashes(keysOf(lease)),
          ])}
        />
        {leases.length > 0 && <p class="hint">Select a lease to see its keys or revoke it.</p>}
        {data?.total === 0 && <p class="hint">No leases.</p>}
      </section>
    </main>
  );
}

function linkTo(lease: string, page: string | undefined): VNode {
  return <a href={hrefOf("leases", { page, lease })}>{lease}</a>;
}

/** Lets a long key wrap between its segments. */
function breakAtSlashes(text: string): (string | VNode)[] {
  return text.split(/(?<=\/)/).flatMap((segment, i) => [segment, <wbr key={i} />]);
}

function keysOf({ keys }: LeaseRow): string {
  if (keys === null) return "too many to list";
  const named = keys.slice(0, KEYS_MAX).map(keyLabel).join(", ");
  return keys.length > KEYS_MAX ? `${named} and ${keys.length - KEYS_MAX} more` : named || "–";
}
