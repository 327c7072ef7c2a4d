/** The Leases page. The address holds the open `lease`. */
import type { VNode } from "preact";
import { keyToText } from "../../base/key_text.ts";
import type { PageProps } from "../page_props.ts";
import { readableRanges } from "../session/permitted_ranges.ts";
import { usePolledQuery } from "../ui/hooks.ts";
import { hrefOf } from "../ui/route.ts";
import { Table } from "../ui/table.tsx";
import { formatExact } from "../ui/units.ts";
import { LeasePane } from "./lease_pane.tsx";
import { type LeaseRow, LEASES_POLL_MS, readLeases, SCANNED_KEYS_MAX } from "./leases.ts";

/** How many of a lease's keys are named. */
const KEYS_MAX = 3;

/** The leases with their keys, as far as the user may read them. */
export function LeasesPage({ client, principal, params }: PageProps): VNode {
  const read = () => readLeases(client, readableRanges({ all: true }, principal));
  const { data, problem, refresh } = usePolledQuery(read, [client, principal], LEASES_POLL_MS);
  const { leases = [], leaseCount = 0, isPartial = false } = data ?? {};
  return (
    <main>
      {params.lease !== undefined && (
        <LeasePane key={params.lease} client={client} id={params.lease} onRevoked={refresh} />
      )}
      <section class="leases" aria-labelledby="leases-title">
        <h2 id="leases-title">Leases</h2>
        {problem !== "" && <p class="news failed">Cannot refresh: {problem}</p>}
        <Table
          label="Leases"
          headings={["Lease", "Time left", "Keys"]}
          rows={leases.map((lease) => [
            linkTo(lease.id),
            `${lease.remainingSeconds} of ${lease.ttlSeconds} s`,
            breakAtSlashes(keysOf(lease)),
          ])}
        />
        {leases.length > 0 && <p class="hint">Select a lease to see its keys or revoke it.</p>}
        {data !== null && leaseCount === 0 && <p class="hint">No leases.</p>}
        {leaseCount > leases.length && (
          <p class="hint">Showing {leases.length} of {leaseCount} leases.</p>
        )}
        {isPartial && (
          <p class="hint">
            Only the first {formatExact(SCANNED_KEYS_MAX)}{" "}
            keys that you can read were checked for leases.
          </p>
        )}
      </section>
    </main>
  );
}

function linkTo(lease: string): VNode {
  return <a href={hrefOf("leases", { lease })}>{lease}</a>;
}

/** Lets a long key wrap between its segments. */
function breakAtSlashes(text: string): (string | VNode)[] {
  return text.split(/(?<=\/)/).flatMap((segment, i) => [segment, <wbr key={i} />]);
}

function keysOf({ keys }: LeaseRow): string {
  if (keys === null) return "too many to list";
  const named = keys.slice(0, KEYS_MAX).map(keyToText).join(", ");
  return keys.length > KEYS_MAX ? `${named} and ${keys.length - KEYS_MAX} more` : named || "–";
}
