import { type DeriveHash, isHashOf } from "../../api/auth/password_hash.ts";
import { ANONYMOUS_CONTEXT, INTERNAL_CONTEXT } from "../../api/call_context.ts";
import { rpcError } from "../../api/errors.ts";
import type { AuthService } from "../../api/services/auth_service.ts";
import { ensureTokenSecret } from "../../api/services/token_service.ts";
import { type Backend, NO_LEASES } from "../../backend/backend.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { RpcError } from "../../base/rpc_error.ts";
import { decodeUtf8 } from "../../base/utf8.ts";
import { ROOT } from "../../core/state_machine/auth/auth_table.ts";
import type { AuthUserChangePasswordRequest } from "../../proto/auth.ts";
import { fingerprintOf, readRecord, writeRecord } from "./root_password_record.ts";

/** What a store logs about its `rootPassword`. */
const NOTICES = {
  replaced:
    "rootPassword has a new value, so root's password was changed and its tokens are invalid",
  reset: "rootPassword has replaced root's password, because authentication was disabled",
  outdated: "rootPassword is ignored, because a newer value has replaced this one: " +
    "give this instance the current value, or choose one that the store has never had",
  overridden: "rootPassword is not root's password, which was changed in another way: " +
    "give rootPassword a new value to replace that password, or set it to that password",
} as const;

type Notice = keyof typeof NOTICES;
type AuthMethods = Pick<
  AuthService,
  "authEnable" | "authenticate" | "userAdd" | "userChangePassword" | "userGrantRole"
>;
type AuthServices = { readonly auth: AuthMethods };
type Warning = { readonly type: "databaseWarning"; readonly error: Error };

/** How hosts differ in applying the option. */
export interface RootPasswordRules {
  /** The host's password hash, if it is not the default. */
  readonly deriveHash?: DeriveHash;
  /**
   * Whether the first value replaces a password that was set by hand. A serverless store cannot
   * allow that: it may have had the option before it kept a record, and a newer password since.
   */
  readonly firstValueReplaces?: boolean;
}

/**
 * Applies the `rootPassword` option, if it is given, to a store that has just opened. The latest
 * change wins: a new value replaces root's password once, and a later change through the API stays.
 *
 * @param onEvent Is warned of each change of the password, and if the option has no effect.
 * @throws {RpcError} if authentication is disabled and cannot be enabled
 */
export async function applyRootPassword(
  backend: Backend,
  services: AuthServices,
  password: string | undefined,
  onEvent: (event: Warning) => void,
  rules: RootPasswordRules = {},
): Promise<void> {
  if (password === undefined) return;
  const { auth } = backend.machine;
  const warn = (error: Error) => onEvent({ type: "databaseWarning", error });
  const record = readRecord(auth);
  if (!auth.isEnabled && record?.isInEffect && record.rootLogin === rootLoginOf(backend)) {
    // Safety: root still has the option's newest value, and this instance's may be outdated.
    await enableForRoot(services);
  } else if (!auth.isEnabled && await wasReplaced(backend, password, rules)) {
    await enableForRoot(services);
    await ensureTokenSecret(backend);
    // With this fingerprint, the next value counts as new.
    await writeRecord(backend, {
      rootLogin: rootLoginOf(backend),
      isInEffect: false,
      fingerprints: [fingerprintOf(auth, password)],
      replaced: record!.replaced,
    });
  } else if (!auth.isEnabled) {
    const oldHash = decodeUtf8(auth.user(ROOT)?.password ?? EMPTY_BYTES);
    const rootLogin = await enableAuthentication(backend, services, password);
    // Otherwise the first login would write the secret, and fail on a read-only database.
    await ensureTokenSecret(backend);
    if (rootLogin !== null) {
      const fingerprints = [fingerprintOf(auth, password)];
      const replaced = record?.replaced ?? [];
      await writeRecord(backend, { rootLogin, isInEffect: true, fingerprints, replaced });
      const hasChanged = oldHash !== "" && !await isHashOf(password, oldHash, rules.deriveHash);
      if (hasChanged) warn(new Error(NOTICES.reset));
      return;
    }
  }
  try {
    const notice = await reconcile(backend, services, password, rules);
    if (notice !== null) warn(new Error(NOTICES[notice]));
  } catch (cause) {
    if (!(cause instanceof RpcError)) throw cause;
    // A store on a read-only database must still open. The next open retries.
    warn(new Error(`rootPassword may not be root's password: ${cause.message}`, { cause }));
  }
}

/** Whether root exists, and a later value of the option has replaced `password`. */
async function wasReplaced(
  backend: Backend,
  password: string,
  { deriveHash }: RootPasswordRules,
): Promise<boolean> {
  const record = readRecord(backend.machine.auth);
  if (record === null || rootLoginOf(backend) === 0) return false;
  for (const { hash } of record.replaced) {
    if (await isHashOf(password, hash, deriveHash)) return true;
  }
  return false;
}

/** Hashes and writes only if the option or root's password has changed since the last record. */
async function reconcile(
  backend: Backend,
  services: AuthServices,
  password: string,
  rules: RootPasswordRules,
): Promise<Notice | null> {
  const { auth } = backend.machine;
  await ensureTokenSecret(backend);
  const fingerprint = fingerprintOf(auth, password);
  const record = readRecord(auth);
  const known = record?.fingerprints ?? [];
  const isNewest = known.at(-1) === fingerprint;
  if (!isNewest && known.includes(fingerprint)) return "outdated";
  const rootLogin = rootLoginOf(backend);
  const isRootUnchanged = record !== null && record.rootLogin === rootLogin;
  if (isNewest && isRootUnchanged) return record.isInEffect ? null : "overridden";

  const matches = await isRootPassword(backend, services, password);
  const replaced = [...record?.replaced ?? []];
  for (const { hash, hasFingerprint } of matches ? [] : replaced) {
    if (!hasFingerprint && await isHashOf(password, hash, rules.deriveHash)) return "outdated";
  }
  await backend.linearize(NO_LEASES);
  // The hash is slow, and the instances of a deployment start together.
  const isOvertaken = rootLoginOf(backend) !== rootLogin ||
    JSON.stringify(readRecord(auth)) !== JSON.stringify(record);
  if (isOvertaken) return await reconcile(backend, services, password, rules);

  // Without fingerprints, a mismatch may be a change through the API, which must stay.
  const isFromOption = isRootUnchanged && record.isInEffect;
  const isFirst = record === null && rules.firstValueReplaces === true;
  const isNew = known.length > 0 ? !isNewest : isFromOption || isFirst;
  const replaces = isNew && !matches && hasPassword(backend);
  // If this may be one of the lost values, the value that it replaces must be able to return.
  if (replaces && isFromOption && !record.hasLostValues) {
    const hash = decodeUtf8(auth.user(ROOT)!.password);
    replaced.push({ hash, hasFingerprint: known.length > 0 });
  }
  if (replaces) await services.auth.userChangePassword(rootWith(password), INTERNAL_CONTEXT);
  // Safety: the record comes last, so that the next open repeats a change that was interrupted.
  await writeRecord(backend, {
    rootLogin: replaces ? rootLoginOf(backend) : rootLogin,
    isInEffect: matches || replaces,
    fingerprints: isNewest ? known : [...known, fingerprint],
    replaced,
  });
  return replaces ? "replaced" : matches ? null : "overridden";
}

async function isRootPassword(
  backend: Backend,
  { auth }: AuthServices,
  password: string,
): Promise<boolean> {
  if (!hasPassword(backend)) return false;
  try {
    await auth.authenticate({ name: ROOT, password, token: "" }, INTERNAL_CONTEXT);
    return true;
  } catch (error) {
    if (hasReason(error, "authentication failed")) return false;
    throw error;
  }
}

/**
 * Gives root this password and enables authentication. Concurrent and repeated calls are safe.
 * @returns Root's login with this password, or null if another instance has finished first.
 */
async function enableAuthentication(
  backend: Backend,
  { auth }: AuthServices,
  password: string,
): Promise<number | null> {
  try {
    await auth.userAdd(rootWith(password), INTERNAL_CONTEXT);
  } catch (error) {
    if (!hasReason(error, "user exists")) throw error;
    if (!await setPasswordUnlessEnabled({ auth }, password)) return null;
  }
  const rootLogin = rootLoginOf(backend);
  await enableForRoot({ auth });
  return rootLogin;
}

async function enableForRoot({ auth }: AuthServices): Promise<void> {
  await auth.userGrantRole({ user: ROOT, role: ROOT }, INTERNAL_CONTEXT);
  await auth.authEnable({}, INTERNAL_CONTEXT);
}

/**
 * Sets root's password. Returns false, and changes nothing, if authentication is enabled.
 *
 * Why anonymous: a new hash invalidates root's tokens, and another instance may enable
 * authentication while this one hashes. The state machine then rejects an anonymous change.
 */
async function setPasswordUnlessEnabled(
  { auth }: AuthServices,
  password: string,
): Promise<boolean> {
  try {
    await auth.userChangePassword(rootWith(password), ANONYMOUS_CONTEXT);
    return true;
  } catch (error) {
    if (hasReason(error, "user name empty")) return false;
    throw error;
  }
}

function rootWith(password: string): AuthUserChangePasswordRequest {
  return { name: ROOT, password, hashedPassword: "" };
}

/**
 * Identifies root's password hash. Zero if there is no root, as is possible without authentication.
 */
function rootLoginOf({ machine }: Backend): number {
  return machine.auth.loginOf(ROOT, true) ?? 0;
}

/** False if root was added for certificates only. Such a user never gets a password. */
function hasPassword({ machine }: Backend): boolean {
  return machine.auth.user(ROOT)?.options?.noPassword !== true;
}

function hasReason(error: unknown, reason: Parameters<typeof rpcError>[0]): boolean {
  return error instanceof RpcError && error.message === rpcError(reason).message;
}
