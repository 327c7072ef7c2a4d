/** Checks logins against the option `rootPassword`, for an object that has no store. */
import { sha512 } from "@noble/hashes/sha2.js";
import { type FailureStore, LoginThrottle, networkOf } from "../../../api/auth/login_throttle.ts";
import { type DeriveHash, PasswordHashes } from "../../../api/auth/password_hash.ts";
import { rpcError } from "../../../api/errors.ts";
import { type AuthService, SMALL_LOGIN_BYTES_MAX } from "../../../api/services/auth_service.ts";
import { sleep } from "../../../base/sleep.ts";
import { encodeUtf8 } from "../../../base/utf8.ts";
import { ROOT } from "../../../core/state_machine/auth/auth_table.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { PLATFORM_PRNG } from "../../../platform/prng.ts";
import type { ObjectOptions } from "../options.ts";
import { tokensOnlyError } from "./object_passwords.ts";

/**
 * Safety: a check takes as long as a hash in the hosted runtime, which limits the rate of guesses.
 */
const CHECK_MS = 1_000;
/** The longest escape of a character in JSON. */
const ESCAPE_BYTES = 6;

/** Serves a login. */
export type Authenticate = AuthService["authenticate"];

/** Returns a method that throttles logins as a store does, and passes on only root's. */
export function firstLogin(
  { rootPassword, tokensOnly }: ObjectOptions,
  failures: FailureStore,
  createAndLogIn: Authenticate,
): Authenticate {
  const throttle = new LoginThrottle(PLATFORM_CLOCK, failures);
  // No hash is stored, so it need not be expensive.
  const digest: DeriveHash = (password, { salt }) =>
    Promise.resolve(sha512.create().update(salt).update(encodeUtf8(password)).digest());
  const slowDigest: DeriveHash = (...input) =>
    sleep(PLATFORM_CLOCK, CHECK_MS).then(() => digest(...input));
  const checks = new PasswordHashes(PLATFORM_PRNG, throttle, slowDigest);
  let rootHash: Promise<string> | undefined;
  return async (request, context) => {
    const { name, password, token } = request;
    if (token !== "") throw rpcError("invalid auth token");
    if (tokensOnly === true || rootPassword === undefined) throw tokensOnlyError();
    // It would hold memory while it waits for its turn.
    const bytesMax = SMALL_LOGIN_BYTES_MAX + ESCAPE_BYTES * rootPassword.length;
    if ((context.requestBytes ?? 0) > bytesMax) throw rpcError("authentication failed");
    rootHash ??= new PasswordHashes(PLATFORM_PRNG, throttle, digest).make(rootPassword);
    const address = networkOf(context.remote?.address ?? "");
    const attempt = { name, password, account: ` ${name}`, address };
    const isRoot = await checks.matches(attempt, name === ROOT ? await rootHash : "");
    if (!isRoot) throw rpcError("authentication failed");
    return await createAndLogIn(request, context);
  };
}
