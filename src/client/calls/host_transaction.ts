/**
 * A storage transaction of a Durable Object, whose rollback undoes the calls that were made in it.
 */
export interface HostTransaction {
  /** Aborts when it commits or rolls back. */
  readonly ended: AbortSignal;
  /** Aborts when it rolls back, or a transaction around it does. */
  readonly undone: AbortSignal;
}

/** The part of a client that knows its host's transactions. */
export interface MayBeInTransaction {
  readonly host: { transaction?(): HostTransaction | null };
}

/**
 * Returns the options for all requests of an operation that begins now.
 * Safety: inside a host's transaction they abort at its end, so that no write outlives a rollback.
 */
export function boundWait<O extends { readonly signal?: AbortSignal | null | undefined }>(
  { host }: MayBeInTransaction,
  options: O,
): O & { readonly signal?: AbortSignal | undefined } {
  const ended = host.transaction?.()?.ended;
  if (options.signal === null) return { ...options, signal: ended };
  if (ended === undefined) return options as O & { readonly signal?: AbortSignal };
  return { ...options, signal: options.signal ? AbortSignal.any([options.signal, ended]) : ended };
}
