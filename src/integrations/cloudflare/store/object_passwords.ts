import type { FailureStore, SavedFailures } from "../../../api/auth/login_throttle.ts";
import { GrpcCode, RpcError } from "../../../base/rpc_error.ts";
import { ObjectNote } from "./object_notes.ts";
import type { ObjectOptions } from "../options.ts";
import type { ObjectStorage } from "../platform.ts";

const HASH_BYTES = 64;

/** Safety: with `tokensOnly`, the password that stands for none. No client ever learns it. */
let placeholder: string | undefined;

/** The password with which to set up root, if any. */
export function rootPasswordOf(options: ObjectOptions, isAuthEnabled: boolean): string | undefined {
  if (options.tokensOnly !== true) return options.rootPassword;
  return isAuthEnabled ? undefined : placeholder ??= crypto.randomUUID();
}

/**
 * The hash with `tokensOnly`: random bytes, which match no password and which `rootPassword`
 * replaces.
 */
export function deriveNoHash(password: string): Promise<Uint8Array> {
  if (password !== placeholder) return Promise.reject(tokensOnlyError());
  return Promise.resolve(crypto.getRandomValues(new Uint8Array(HASH_BYTES)));
}

/** Keeps the counts of failed logins in an object's storage. */
export function failureStoreOf(
  storage: ObjectStorage,
  onError: (error: unknown) => void,
): FailureStore {
  const note = new ObjectNote<SavedFailures>(storage, "login failures");
  // Logins must work while storage rejects writes. The throttle still holds until hibernation.
  return { load: () => note.read() ?? [], save: (failures) => note.write(failures, onError) };
}

/** The refusal of a login with a password. */
export function tokensOnlyError(): RpcError {
  const message = "kvorum: the store has the option tokensOnly, so it accepts no password";
  return new RpcError(GrpcCode.FAILED_PRECONDITION, message);
}
