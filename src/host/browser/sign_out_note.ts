/** Notes that a sign-out has begun, in the only storage that a page can write synchronously. */
import { signOutNoteOf } from "./names.ts";

/** Writes the note. */
export function writeSignOutNote(name: string): void {
  withLocalStorage((storage) => storage.setItem(signOutNoteOf(name), ""));
}

/** Whether a sign-out has begun and has not yet marked the copies for erasure. */
export function hasSignOutNote(name: string): boolean {
  return withLocalStorage((storage) => storage.getItem(signOutNoteOf(name))) !== null;
}

/** Removes the note. */
export function removeSignOutNote(name: string): void {
  withLocalStorage((storage) => storage.removeItem(signOutNoteOf(name)));
}

/**
 * Returns null in a worker, and if storage is blocked or full. The sign-out's other steps still
 * run.
 */
function withLocalStorage<T>(use: (storage: Storage) => T): T | null {
  try {
    return globalThis.localStorage ? use(localStorage) : null;
  } catch (error) {
    if (error instanceof DOMException) return null;
    throw error;
  }
}
