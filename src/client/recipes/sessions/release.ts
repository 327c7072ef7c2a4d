/** The release of a lock, as the proof that it was held until its function finished. */
import { KvorumError } from "../../errors.ts";
import { entryDeletedError } from "../locks/entry_check.ts";
import { type Session, SessionLostError } from "./session.ts";

/**
 * Closes the session of a holder whose function has returned `result`.
 *
 * Safety: only a release that finds the lease proves that it was not revoked meanwhile.
 *
 * @throws {SessionLostError} unless the release proves that
 */
export async function confirmRelease(session: Session, result: unknown): Promise<void> {
  const unconfirmed = (finding: string, options?: ErrorOptions) =>
    new SessionLostError(`the function has finished, but ${finding}`, options, { result });
  try {
    await session.close();
  } catch (cause) {
    if (!(cause instanceof KvorumError)) throw cause;
    const finding = "its release failed, so the lock may have been revoked meanwhile";
    throw unconfirmed(`${finding}: ${cause.message}`, { cause });
  }
  if (session.hadEnded) throw unconfirmed("its lease had been revoked or had expired");
  if (session.hadNoEntry) throw entryDeletedError();
}
