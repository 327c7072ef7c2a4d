/** Sends a write together with the grant of its lease, which saves a round trip and a commit. */
import { KvorumError, OutcomeUnknownError } from "../errors.ts";

/** Clients whose server grants other IDs than they propose, as it does for scoped tokens. */
const renamed = /* @__PURE__ */ new WeakSet<object>();

/**
 * Starts a write right behind the grants of its leases, with the IDs that the client has proposed.
 *
 * Safety: no transport promises an order. A write that overtakes a grant, or names an ID that the
 * server did not grant, is rejected without effect. It is then sent again with the granted IDs.
 *
 * @param granting The grants, already started. They resolve to the granted IDs.
 * @throws the error of a grant, unless the write has or may have been applied
 */
export async function writeBehindGrants<T>(
  client: object,
  proposed: readonly bigint[],
  granting: Promise<readonly bigint[]>,
  write: (leases: readonly bigint[]) => Promise<T>,
): Promise<T> {
  if (renamed.has(client)) return await write(await granting);
  const writing = (async () => await write(proposed))();
  const [grants, written] = await Promise.allSettled([granting, writing]);
  const isRenamed = grants.status === "fulfilled" &&
    grants.value.some((id, at) => id !== proposed[at]);
  if (isRenamed) renamed.add(client);
  if (written.status === "fulfilled") return written.value;
  const error: unknown = written.reason;
  if (!isRejected(error)) throw error;
  if (grants.status === "rejected") throw grants.reason;
  if (!isRenamed && error.code !== "NOT_FOUND") throw error;
  return await write(grants.value);
}

/** Whether a call failed without effect. */
export function isRejected(error: unknown): error is KvorumError {
  return error instanceof KvorumError && !(error instanceof OutcomeUnknownError);
}
