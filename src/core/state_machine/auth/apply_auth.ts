import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { AuthCommand, SignOutCommand } from "../../../proto/auth_command.ts";
import { decodeBase64 } from "../../../proto/base64.ts";
import type { AuthTable } from "./auth_table.ts";
import type { MachineState, Outcome } from "../outcome.ts";
import type { Reason } from "../result.ts";

/** Enables authentication. */
export function applyAuthEnable({ auth }: MachineState): Outcome {
  return auth.enable() ?? {};
}

/** Disables authentication. */
export function applyAuthDisable({ auth }: MachineState): Outcome {
  return auth.disable() ?? {};
}

/** Sets the secret that signs tokens. */
export function applyTokenSecret({ auth }: MachineState, secret: Uint8Array): Outcome {
  return auth.setTokenSecret(secret) ?? {};
}

/** Ends a sign-in. */
export function applySignOut({ auth }: MachineState, signIn: SignOutCommand): Outcome {
  auth.signOut(signIn);
  return {};
}

/** Applies a change to a user or role. */
export function applyAuth({ auth }: MachineState, command: AuthCommand): Outcome {
  return applyChange(auth, command) ?? {};
}

function applyChange(auth: AuthTable, command: AuthCommand): Reason | null {
  const { roleAdd, roleDelete, roleGrantPermission, roleRevokePermission } = command;
  if (roleAdd !== undefined) return auth.addRole(roleAdd.name);
  if (roleDelete !== undefined) return auth.deleteRole(roleDelete.role);
  if (roleGrantPermission !== undefined) {
    return auth.grantPermission(roleGrantPermission.name, roleGrantPermission.perm);
  }
  if (roleRevokePermission !== undefined) {
    return auth.revokePermission(roleRevokePermission.role, roleRevokePermission);
  }
  const { userAdd, userDelete, userChangePassword, userGrantRole, userRevokeRole } = command;
  if (userAdd !== undefined) {
    const { name, options, hashedPassword } = userAdd;
    return auth.addUser(name, bytesOf(hashedPassword), options?.noPassword === true);
  }
  if (userDelete !== undefined) return auth.deleteUser(userDelete.name);
  if (userChangePassword !== undefined) {
    const { name, hashedPassword } = userChangePassword;
    return auth.changePassword(name, bytesOf(hashedPassword));
  }
  if (userGrantRole !== undefined) return auth.grantRole(userGrantRole.user, userGrantRole.role);
  if (userRevokeRole !== undefined) {
    return auth.revokeRole(userRevokeRole.name, userRevokeRole.role);
  }
  return "malformed command";
}

/**
 * Decodes a base64 password hash. Invalid text becomes an empty hash, which matches no password.
 *
 * Safety: runtimes disagree on malformed base64, and all members must get the same bytes. So only
 * well-formed text reaches the runtime's decoder.
 */
function bytesOf(hashedPassword: string): Uint8Array {
  const rest = hashedPassword.length % 4;
  const isWellFormed = /^[\w+/-]*={0,2}$/.test(hashedPassword) &&
    (hashedPassword.endsWith("=") ? rest === 0 : rest !== 1);
  return (isWellFormed ? decodeBase64(hashedPassword) : undefined) ?? EMPTY_BYTES;
}
