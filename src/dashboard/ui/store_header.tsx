import { formatId } from "../../base/ids.ts";
import type { VNode } from "preact";
import { storeName } from "../session/store_address.ts";

/** The style sheet's `--term-N` colours, without the last: its red looks like an error. */
const COLOURS = 7n;

/**
 * The page's header, which names the store. Tunnels can give two stores one address, so it also
 * shows the cluster's ID, once that is known, and a colour that follows from it.
 */
export function StoreHeader({ clusterId }: { readonly clusterId?: bigint }): VNode {
  const colour = clusterId === undefined ? "--muted" : `--term-${clusterId % COLOURS}`;
  return (
    <header class="store-header">
      <h1>
        Kvorum <span style={{ background: `var(${colour})` }}>{storeName()}</span>
      </h1>
      {clusterId !== undefined && <p class="hint">cluster {formatId(clusterId)}</p>}
    </header>
  );
}
