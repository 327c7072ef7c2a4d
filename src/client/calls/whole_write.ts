import type { ConnectionStatus } from "../transport/connection_status.ts";

/**
 * Keeps the host alive during a write that takes several calls. A Worker's request ends when no
 * call is in flight, so a write that the caller does not await could otherwise stop between two
 * calls.
 */
export function asWholeWrite<T>(
  { status }: { readonly status: ConnectionStatus },
  writing: Promise<T>,
): Promise<T> {
  return status.keepAlive?.(writing) ?? writing;
}
