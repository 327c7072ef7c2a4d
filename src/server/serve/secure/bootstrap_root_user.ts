import { sleep } from "../../../base/sleep.ts";
import { INTERNAL_CONTEXT } from "../../../api/call_context.ts";
import { Logins } from "../../../api/auth/logins.ts";
import { AuthService } from "../../../api/services/auth_service.ts";
import { type Backend, NO_LEASES } from "../../../backend/backend.ts";
import { NEW_PASSWORD_FILE, PASSWORD_FILE, type SecureFolder } from "./secure_folder.ts";

const ROOT = "root";
/** 32 characters without the look-alikes l, o, 0 and 1. */
const ALPHABET = "abcdefghijkmnpqrstuvwxyz23456789";
const PASSWORD_LENGTH = 20;
/**
 * The interval at which a follower checks whether authentication is enabled or it has become
 * leader.
 */
const POLL_MS = 200;

/**
 * Resolves once the cluster has a root user and authentication is enabled. The member must not
 * serve clients before.
 *
 * If root exists, any starting member enables authentication again. If not, the leader creates it.
 * A member that finds a requested password in its folder sets that password. The password is
 * written to that file first and the file is renamed last, so a start after a crash continues with
 * the same password.
 *
 * @param signal Aborts the wait.
 */
export async function bootstrapRootUser(
  backend: Backend,
  folder: SecureFolder,
  signal: AbortSignal,
): Promise<void> {
  const { machine } = backend;
  const auth = new AuthService(backend, new Logins(backend));
  let requested = await folder.read(NEW_PASSWORD_FILE);
  while (requested === null) {
    if (machine.auth.isEnabled || signal.aborted) return;
    const isLeader = backend.isReady && backend.leader === backend.memberId;
    if (isLeader || machine.auth.checkEnable() === null) {
      // This member may not have applied another member's changes yet.
      await backend.linearize({ signal, ...NO_LEASES });
      if (machine.auth.isEnabled) return;
      if (machine.auth.checkEnable() === null) {
        return void await auth.authEnable({}, INTERNAL_CONTEXT);
      }
    }
    if (isLeader) requested = "";
    else await sleep(backend.clock, POLL_MS);
  }
  const password = requested.trim() || generatePassword();
  await folder.write(NEW_PASSWORD_FILE, password);
  await backend.linearize({ signal, ...NO_LEASES });
  const user = { name: ROOT, password, hashedPassword: "" };
  if (machine.auth.user(ROOT) === null) await auth.userAdd(user, INTERNAL_CONTEXT);
  else await auth.userChangePassword(user, INTERNAL_CONTEXT);
  await auth.userGrantRole({ user: ROOT, role: ROOT }, INTERNAL_CONTEXT);
  await auth.authEnable({}, INTERNAL_CONTEXT);
  await folder.rename(NEW_PASSWORD_FILE, PASSWORD_FILE);
}

/** Generates a 100-bit password that is easy to copy from a screen. */
function generatePassword(): string {
  const random = crypto.getRandomValues(new Uint8Array(PASSWORD_LENGTH));
  const text = [...random].map((byte) => ALPHABET[byte % ALPHABET.length]).join("");
  return text.replaceAll(/.{5}(?=.)/g, "$&-");
}
