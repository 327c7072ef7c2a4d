import { formatBytes } from "../../../base/format_bytes.ts";
import type { OnProgress } from "../../../host/backups/checked_snapshot.ts";
import type { Invocation } from "../command.ts";

const INTERVAL_MS = 1_000;

/** Reports the bytes of a long step to a terminal: at its start, and then once a second. */
export function byteProgress(invocation: Invocation, action: string): OnProgress {
  let nextMs = 0;
  return (doneBytes, totalBytes) => {
    if (performance.now() < nextMs) return;
    nextMs = performance.now() + INTERVAL_MS;
    const total = totalBytes === undefined
      ? ""
      : ` of ${formatBytes(totalBytes)} (${Math.floor(100 * doneBytes / totalBytes)}%)`;
    invocation.progress(`${action}: ${formatBytes(doneBytes)}${total}`);
  };
}
