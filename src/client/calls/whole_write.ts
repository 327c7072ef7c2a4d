import type { ConnectionStatus } from "../transport/connection_status.ts";

/**
 * Marks a write of several steps. A Worker's request ends when no call is in flight, so it would
 * otherwise drop such a write between two steps if the caller does not await it.
 */
export function asWholeWrite<T>(
  { status }: { readonly status: ConnectionStatus },
  writing: Promise<T>,
): Promise<T> {
  status.keepAlive?.(writing);
  return writing;
}
