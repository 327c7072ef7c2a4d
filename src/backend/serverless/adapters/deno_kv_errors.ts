/**
 * Separates Deno KV's outages from failures that an operator must fix. Its errors have no codes.
 */
import { messageOf } from "../../../base/error_message.ts";
import { DatabaseRejectedError, DatabaseUnavailableError, HandleClosedError } from "../errors.ts";

/** SQLite's messages for a local file. It has rolled the transaction back. */
const LOCAL =
  /attempt to write a readonly database|database or disk is full|unable to open database/;
/** A remote database has refused the access token, or the account's quota is used up. */
const REFUSED = /status[= ](40[123])\b/;
/** Deno Deploy's error message when the account's quota is used up. */
const EXHAUSTED = /KV \w+ quota is exhausted/;

/** Converts the Deno KV error of a call that changes no data into the store's error, and throws. */
export function rejectRead(cause: unknown): never {
  if (cause instanceof Error && cause.name === "BadResource") {
    throw new HandleClosedError("the application has closed its Deno KV handle", { cause });
  }
  const problem = localProblemOf(cause) ?? refusalOf(cause);
  throw problem === null ? cause : new DatabaseRejectedError(problem, { cause });
}

/** Throws the store's error for a failed commit. */
export function rejectCommit(cause: unknown): never {
  const problem = localProblemOf(cause);
  if (problem !== null) throw new DatabaseRejectedError(problem, { cause });
  // Safety: Deno resends a remote commit, so a refusal does not prove that it had no effect.
  const refusal = refusalOf(cause);
  throw refusal === null ? cause : new DatabaseUnavailableError("Deno KV", cause, refusal);
}

/** Whether a remote database has refused a call, and so will probably refuse the next. */
export function isRefusal(cause: unknown): boolean {
  return refusalOf(cause) !== null;
}

function localProblemOf(cause: unknown): string | null {
  const match = LOCAL.exec(messageOf(cause));
  return match && `Deno KV reports: ${match[0]}`;
}

/** The driver's message is left out, because it has the database's URL. */
function refusalOf(cause: unknown): string | null {
  const exhausted = EXHAUSTED.exec(messageOf(cause));
  if (exhausted !== null) return `Deno KV reports: ${exhausted[0]}`;
  const match = REFUSED.exec(messageOf(cause));
  return match && `Deno KV responds with status ${match[1]}; check the access token and the quota`;
}
