import { StorageError } from "../errors.ts";

/**
 * The advice for lost data. A browser replica reports the same errors, and recovers automatically.
 */
export const REPLACE_MEMBER = "If it held a member's data, replace that member with an empty one";

/** The advice for each browser storage error, by name. */
const ADVICE: Readonly<Record<string, string>> = {
  QuotaExceededError: "this site's storage quota is exceeded. Free some space and reload; " +
    "no acknowledged write is lost",
  InvalidStateError: `the browser deleted or closed it. ${REPLACE_MEMBER}`,
  NotFoundError: `part of it is missing. ${REPLACE_MEMBER}`,
  SecurityError: "the browser blocks storage for this page. Allow it in the browser's settings",
  VersionError: "a newer release wrote it. Reload the page to get that release",
};

/** Converts a browser storage error into a storage error with advice. */
export function explainWebError(error: unknown, what: string): StorageError {
  if (error instanceof StorageError) return error;
  const { name, message } = error instanceof Error ? error : { name: "", message: String(error) };
  return new StorageError(`Cannot use ${what}: ${ADVICE[name] ?? message}`, { cause: error });
}
