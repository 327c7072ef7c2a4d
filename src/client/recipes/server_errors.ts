/** Server errors that recipes work around. */
import { failedWith, OutcomeUnknownError } from "../errors.ts";
import { isRejected } from "../leases/new_lease.ts";

/** Whether the store has reached its quota and accepts only reads and deletes. */
export function isStoreFull(error: unknown): boolean {
  return failedWith(error, "no space");
}

/** Whether a full store has rejected every attempt of a write, so that it had no effect. */
export function isRejectedAsFull(error: unknown): boolean {
  return isStoreFull(error) && !(error instanceof OutcomeUnknownError);
}

/**
 * Whether a request had no effect, because it exceeds `--max-request-bytes`, `--max-txn-ops` or a
 * paged store's byte limit. A member with a larger limit may have applied an earlier attempt.
 */
export function isTooLarge(error: unknown): boolean {
  if (error instanceof OutcomeUnknownError) return false;
  return failedWith(error, "request too large") || failedWith(error, "page too large") ||
    failedWith(error, "delete too large");
}

/** Whether a smaller batch may succeed: the request was too large, or one part was invalid. */
export function mayBlameOnePart(error: unknown): boolean {
  const codes = ["INVALID_ARGUMENT", "NOT_FOUND", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED"];
  return isRejected(error) && codes.includes(error.code);
}
