import {
  AuthRoleAddRequest,
  AuthRoleDeleteRequest,
  AuthRoleGrantPermissionRequest,
  AuthRoleRevokePermissionRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserDeleteRequest,
  AuthUserGrantRoleRequest,
  AuthUserRevokeRoleRequest,
} from "./auth.ts";
import { defineMessage, message, type MessageOf, uint64 } from "./schema.ts";

/**
 * A change to users or roles, as a log command. Exactly one property is present. The numbers are
 * part of the log's format.
 */
export const AuthCommand = /* @__PURE__ */ defineMessage(() => ({
  userAdd: message(1, () => AuthUserAddRequest),
  userDelete: message(2, () => AuthUserDeleteRequest),
  userChangePassword: message(3, () => AuthUserChangePasswordRequest),
  userGrantRole: message(4, () => AuthUserGrantRoleRequest),
  userRevokeRole: message(5, () => AuthUserRevokeRoleRequest),
  roleAdd: message(6, () => AuthRoleAddRequest),
  roleDelete: message(7, () => AuthRoleDeleteRequest),
  roleGrantPermission: message(8, () => AuthRoleGrantPermissionRequest),
  roleRevokePermission: message(9, () => AuthRoleRevokePermissionRequest),
}));
export type AuthCommand = MessageOf<typeof AuthCommand>;

/** The end of a sign-in, as a log command. */
export const SignOutCommand = /* @__PURE__ */ defineMessage(() => ({
  /** The user's login. */
  login: uint64(1),
  id: uint64(2),
}));
export type SignOutCommand = MessageOf<typeof SignOutCommand>;
