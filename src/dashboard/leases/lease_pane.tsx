import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { KvorumClient } from "../../client/mod.ts";
import { keyToText } from "../../base/key_text.ts";
import { isDatabaseKey } from "../databases/key_text.ts";
import { KeyList } from "../keys/key_list.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { useAttempt, useFocus, usePolledQuery } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { hrefOf } from "../ui/route.ts";
import { plural } from "../ui/units.ts";
import { LEASES_POLL_MS, parseLeaseId, readLease } from "./leases.ts";

interface LeasePaneProps {
  readonly client: KvorumClient;
  /** In hexadecimal. */
  readonly id: string;
  readonly closeHref: string;
  readonly onRevoked: () => void;
}

/** One lease with its keys, and its revocation. Mount it anew for another lease. */
export function LeasePane({ client, id, closeHref, onRevoked }: LeasePaneProps): VNode {
  const read = async () => await readLease(client, parseLeaseId(id));
  const { data, problem, refresh } = usePolledQuery(read, [client], LEASES_POLL_MS);
  const [isAsking, setAsking] = useState(false);
  const [isRevoked, setRevoked] = useState(false);
  const revoking = useAttempt();
  const heading = useFocus<HTMLHeadingElement>();
  const revoke = () =>
    revoking.attempt(async () => {
      await client.leases.revoke(parseLeaseId(id));
      setRevoked(true);
      onRevoked();
    });
  const lease = isRevoked || data === null || data.remainingSeconds < 0 ? null : data;
  const keys = lease?.keys ?? [];
  const counted = lease?.keys === null ? "too many keys to list" : plural(keys.length, "key");
  return (
    <section aria-labelledby="lease-title">
      <div class="pane-title">
        <h2 id="lease-title" ref={heading} tabIndex={-1}>Lease {id}</h2>
        <a href={closeHref}>Close</a>
      </div>
      {!revoking.isBusy && !isRevoked && <Problem text={problem} />}
      {data !== null && lease === null && (
        <p class="news" role="status">
          {isRevoked ? "Revoked the lease and deleted its keys." : "This lease does not exist."}
        </p>
      )}
      {lease !== null && (
        <>
          <p>{lease.remainingSeconds} of {lease.ttlSeconds} s left, {counted}</p>
          <KeyList label="Attached keys" keys={keys} hrefOf={hrefOfKey} />
          <div class="actions">
            <button type="button" class="bad" onClick={() => refresh().then(() => setAsking(true))}>
              Revoke lease
            </button>
          </div>
        </>
      )}
      {lease !== null && isAsking && (
        <Dialog
          title="Revoke this lease?"
          isBusy={revoking.isBusy}
          onClose={() => setAsking(false)}
        >
          <p>
            This deletes every key of the lease ({counted}) and releases its locks. Their holder may
            keep working until it notices.
          </p>
          <KeyList label="Keys to delete" keys={keys} />
          <Problem text={revoking.problem} />
          <div class="actions">
            <button type="button" disabled={revoking.isBusy} onClick={() => setAsking(false)}>
              Cancel
            </button>
            <button type="button" class="bad" disabled={revoking.isBusy} onClick={revoke}>
              Revoke
            </button>
          </div>
        </Dialog>
      )}
    </section>
  );
}

function hrefOfKey(key: Uint8Array): string {
  return isDatabaseKey(key) ? hrefOf("databases") : hrefOf("keys", { key: keyToText(key) });
}
