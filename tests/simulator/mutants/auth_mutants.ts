import type { Mutant } from "./mutant_source.ts";

/** Bugs in authentication and authorization. */
export const AUTH_MUTANTS: readonly Mutant[] = [
  {
    name: "a denied call is served",
    file: "api/auth/guard.ts",
    search: "if (denial !== null) await this.#recheck(denial, access, request, context);",
    replace: "void denial;",
    caughtBy: [
      "api/auth/access_test.ts",
      "LeaseService reveals no key that the caller may not read",
    ],
  },
  {
    name: "a call is not rechecked when it completes",
    file: "api/auth/guard.ts",
    search: "if (auth.version !== version || leases.attachedTotal !== attachedTotal) {",
    replace: "if (version < 0) {",
    caughtBy: [
      "api/auth/access_test.ts",
      "Guard checks permissions after the read barrier, not when the request arrives",
    ],
  },
  {
    name: "stream responses are not rechecked",
    file: "api/auth/guard.ts",
    search: "this.#require(access, request, context);\n      yield response;",
    replace: "yield response;",
    caughtBy: [
      "api/auth/access_test.ts",
      "Guard checks a stream's permissions when its first response is read",
    ],
  },
  {
    name: "a denial is dropped after the linearizable read",
    file: "api/auth/guard.ts",
    search:
      "throw rpcError(denial, { cause });\n    }\n    this.#require(access, request, context);",
    replace: "throw rpcError(denial, { cause });\n    }",
    caughtBy: [
      "api/auth/access_test.ts",
      "LeaseService reveals no key that the caller may not read",
    ],
  },
  {
    name: "a denial from stale permissions is final",
    file: "api/auth/guard.ts",
    search: 'if (denial === "user name empty") throw',
    replace: "throw",
    caughtBy: [
      "api/auth/access_test.ts",
      "Guard checks permissions after the read barrier, not when the request arrives",
    ],
  },
  {
    name: "root is not confirmed before an effect that bypasses the log",
    file: "api/auth/guard.ts",
    search:
      "await this.#backend.linearize({ ...proposeOptions(context), ...NO_LEASES });\n    this.#require(access, request, context);\n  }\n\n  #require",
    replace: "await undefined;\n  }\n\n  #require",
    caughtBy: [
      "api/auth/access_test.ts",
      "Guard rejects requests that are in flight while authentication is being enabled",
    ],
  },
  {
    name: "any user may run a read-only transaction",
    file: "api/auth/access.ts",
    search: "isReadOnlyTxn(request) ? maySendTxn",
    replace: 'isReadOnlyTxn(request) ? "user"',
    caughtBy: [
      "api/auth/access_test.ts",
      "Guard checks permissions after the read barrier, not when the request arrives",
    ],
  },
  {
    name: "any user may list a lease's keys",
    file: "api/auth/access.ts",
    search: "(user, { id, keys }) => !keys || user.mayReadKeysOf(id)",
    replace: '"user"',
    caughtBy: [
      "api/auth/access_test.ts",
      "LeaseService reveals no key that the caller may not read",
    ],
  },
  {
    name: "any user may list every lease",
    file: "api/services/lease_service.ts",
    search: "!user.mayReadKeysOf(value.id)",
    replace: "!user.mayReadKeysOf(0n)",
    caughtBy: [
      "api/auth/access_test.ts",
      "LeaseService reveals no key that the caller may not read",
    ],
  },
  {
    name: "any user may read another user's roles",
    file: "api/auth/access.ts",
    search: "({ isRoot, name }, request) => isRoot || name === request.name",
    replace: '"user"',
    caughtBy: [
      "api/auth/stale_rights_test.ts",
      "AuthService.userGet() shows a user's roles only to that user and root",
    ],
  },
  {
    name: "a watch is not checked when it opens",
    file: "api/services/watch_service.ts",
    search: "return mayRead ? null :",
    replace: "return mayRead || !mayRead ? null :",
    caughtBy: [
      "api/auth/access_test.ts",
      "WatchService denies a watch on unreadable keys, including open-ended ranges",
    ],
  },
  {
    name: "a watch is never rechecked",
    file: "api/services/watch_service.ts",
    search:
      "if (this.#checkedVersion !== this.#backend.machine.auth.version) this.#recheckRights();",
    replace: "",
    caughtBy: [
      "api/auth/access_test.ts",
      "WatchService cancels a watch whose permission is revoked, and drops its queued events",
    ],
  },
  {
    name: "a revoked watch ends only at its next event",
    file: "api/services/watch_service.ts",
    search: "for (const call of this.#calls) call.onRightsChanged();",
    replace: "",
    caughtBy: [
      "api/auth/access_test.ts",
      "WatchService cancels a watch whose permission is revoked, and drops its queued events",
    ],
  },
  {
    name: "a feed includes unreadable keys",
    file: "api/services/feed_call.ts",
    search: "const keys = readable.commonWith(this.#selected ?? EVERY_KEY);",
    replace: "const keys = this.#selected ?? EVERY_KEY;",
    caughtBy: [
      "api/services/feed_service_test.ts",
      "FeedService.follow() limits a feed to readable keys, and ends it when permissions change",
    ],
  },
  {
    name: "a feed is never rechecked",
    file: "api/services/feed_call.ts",
    search: "if (rightsVersion !== this.#rightsVersion) this.#recheckRights();",
    replace: "void rightsVersion;",
    caughtBy: [
      "api/services/feed_service_test.ts",
      "FeedService.follow() limits a feed to readable keys, and ends it when permissions change",
    ],
  },
  {
    name: "a lock waits with the member's own rights",
    file: "api/services/key_queue.ts",
    search: "const uncancellable = { caller, requireLeader,",
    replace: "const uncancellable = { caller: 1, requireLeader,",
    caughtBy: [
      "api/auth/access_test.ts",
      "LockService and ElectionService act with the caller's permissions",
    ],
  },
  {
    name: "a lock queue is left with the member's own rights",
    file: "api/services/key_queue.ts",
    search: "{ caller, requireLeader: false }",
    replace: "{ caller: caller && 1, requireLeader: false }",
    caughtBy: [
      "api/auth/stale_rights_test.ts",
      "LockService does not delete a waiter's key once its user may no longer write it",
    ],
  },
  {
    name: "a lock is released with the member's own rights",
    file: "api/services/lock_service.ts",
    search: "await this.#kv.deleteRange(request, context)",
    replace: "await this.#kv.deleteRange(request, { ...context, caller: 1 })",
    caughtBy: [
      "api/auth/access_test.ts",
      "LockService and ElectionService act with the caller's permissions",
    ],
  },
  {
    name: "an election is observed with the member's own rights",
    file: "api/services/watch_service.ts",
    search: "const call = watches.watch(context);",
    replace: "const call = watches.watch({ ...context, caller: 1 });",
    caughtBy: [
      "api/auth/stale_rights_test.ts",
      "ElectionService.observe() ends once its user may no longer read the election",
    ],
  },
  {
    name: "gRPC callers get the member's own rights",
    file: "api/grpc/shapes.ts",
    search: "return logins.callerOf({ token, certificateName, remote,",
    replace: "return Login.Internal || logins.callerOf({ token, certificateName, remote,",
    caughtBy: [
      "api/auth/contract_access_test.ts",
      "rejects exactly the callers who lack permission",
    ],
  },
  {
    name: "HTTP callers get the member's own rights",
    file: "api/gateway/router.ts",
    search: "needsCaller ? logins.callerOf(credentialsIn(request)) : Login.Anonymous",
    replace: "needsCaller ? Login.Internal : Login.Anonymous",
    caughtBy: [
      "api/auth/contract_access_test.ts",
      "rejects exactly the callers who lack permission",
    ],
  },
  {
    name: "a WebSocket login gives the member's own rights",
    file: "api/websocket/connection.ts",
    search: "this.#caller = await this.#host.logins.callerOf({ token });",
    replace: "this.#caller = Login.Internal;",
    caughtBy: ["client/login_test.ts", "logs in with a password"],
  },
  {
    name: "token signatures are ignored",
    file: "api/auth/signed_tokens.ts",
    search:
      "if (!timingSafeEqual(signature, this.#sign(`${login}${seconds}${signIn}`))) return null;",
    replace: "void signature;",
    caughtBy: [
      "api/auth/access_test.ts",
      "Logins accepts other members' tokens, and rejects forged or altered ones",
    ],
  },
  {
    name: "a full list of sign-outs forgets its oldest",
    file: "core/state_machine/auth/sign_outs.ts",
    search: " || ids.length === SIGN_OUTS_MAX && id < ids[0]",
    replace: "",
    caughtBy: ["api/auth/sign_out_test.ts", "outlasts any number of later ones"],
  },
  {
    name: "expired tokens are accepted",
    file: "api/auth/signed_tokens.ts",
    search: "else if (!acceptsExpired) return null;",
    replace: "",
    caughtBy: [
      "api/auth/access_test.ts",
      "AuthService.authenticate() exchanges a valid token for a newer one",
    ],
  },
  {
    name: "cached tokens survive a new secret",
    file: "api/auth/signed_tokens.ts",
    search: "this.#known.clear();",
    replace: "",
    caughtBy: [
      "api/auth/stale_rights_test.ts",
      "Logins rejects a cached token after the token secret has changed",
    ],
  },
  {
    name: "a token newer than the member's state is rejected at once",
    file: "api/auth/logins.ts",
    search: "await this.#backend.linearize(NO_LEASES);",
    replace: "await undefined;",
    caughtBy: [
      "api/auth/stale_rights_test.ts",
      "Logins catches up with the log before it rejects a token",
    ],
  },
  {
    name: "disabling authentication keeps the token secret",
    file: "core/state_machine/auth/auth_table.ts",
    search: "this.#isEnabled = false;\n    this.#tokenSecret = EMPTY_BYTES;\n    return",
    replace: "this.#isEnabled = false;\n    return",
    caughtBy: [
      "core/state_machine/auth_table_test.ts",
      "AuthTable.disable() discards the token secret permanently",
    ],
  },
  {
    name: "a login survives a password change",
    file: "core/state_machine/auth/auth_table.ts",
    search: "this.#forgetLogins(name);\n    this.#users.set",
    replace: "this.#users.set",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() rejects a login after a password change or the user's deletion",
    ],
  },
  {
    name: "a login survives its user's deletion",
    file: "core/state_machine/auth/auth_table.ts",
    search: "this.#forgetLogins(name);\n    return",
    replace: "return",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() rejects a login after a password change or the user's deletion",
    ],
  },
  {
    name: "a snapshot omits the token secret",
    file: "core/state_machine/auth/auth_table.ts",
    search: "writer.bytes(isBackup ? EMPTY_BYTES : this.#tokenSecret)",
    replace: "writer.bytes(EMPTY_BYTES)",
    caughtBy: [
      "core/state_machine/auth_table_test.ts",
      "AuthTable.restore() restores what snapshot() wrote, including an empty table",
    ],
  },
  {
    name: "the state machine skips permission checks",
    file: "core/state_machine/apply_command.ts",
    search: 'if (user !== null && !isPermitted(user, request)) return "permission denied";',
    replace: "void isPermitted;",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() authorizes every operation of a transaction, at any depth",
    ],
  },
  {
    name: "the state machine accepts unknown logins",
    file: "core/state_machine/command_runner.ts",
    search: 'if (typeof user === "string") return refused(user, this.#state.store.revision);',
    replace: 'if (typeof user === "string") return this.#run(kind, body, null);',
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() rejects anonymous commands only while authentication is enabled",
    ],
  },
  {
    name: "a stored result is returned to another user",
    file: "core/state_machine/command_runner.ts",
    search: "(known.login === login || !this.#state.auth.isEnabled)",
    replace: "true",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() returns a stored response only to the login that sent the request",
    ],
  },
  {
    name: "a denied request stores its result under the identity",
    file: "core/state_machine/command_runner.ts",
    search: ' && result.reason !== "permission denied"',
    replace: "",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() does not let denied requests evict stored results",
    ],
  },
  {
    name: "a put returns the previous value without read permission",
    file: "core/state_machine/auth/access.ts",
    search: "(!prevKv || user.mayRead(key, EMPTY_BYTES))",
    replace: "(!prevKv || prevKv)",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() authorizes every operation of a transaction, at any depth",
    ],
  },
  {
    name: "a put may attach any lease",
    file: "core/state_machine/auth/access.ts",
    search: " && user.mayWriteKeysOf(lease) &&",
    replace: " && lease >= 0n &&",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() requires write access to all keys on a lease to use it",
    ],
  },
  {
    name: "a delete returns previous values without read permission",
    file: "core/state_machine/auth/access.ts",
    search: "(!prevKv || user.mayRead(key, rangeEnd))",
    replace: "(!prevKv || prevKv)",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() authorizes every operation of a transaction, at any depth",
    ],
  },
  {
    name: "comparisons need no permission",
    file: "core/state_machine/auth/access.ts",
    search: "return compare.every(({ key, rangeEnd }) => user.mayRead(key, rangeEnd)) &&",
    replace: "return compare.length >= 0 &&",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() authorizes every operation of a transaction, at any depth",
    ],
  },
  {
    name: "a transaction's success branch is not checked",
    file: "core/state_machine/auth/access.ts",
    search: "success.every(may) && ",
    replace: "success.length >= 0 && ",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() authorizes every operation of a transaction, at any depth",
    ],
  },
  {
    name: "a transaction's failure branch is not checked",
    file: "core/state_machine/auth/access.ts",
    search: "success.every(may) && failure.every(may)",
    replace: "success.every(may) && failure.length >= 0",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() authorizes every operation of a transaction, at any depth",
    ],
  },
  {
    name: "nested transactions are not checked",
    file: "core/state_machine/auth/access.ts",
    search: "(requestTxn === undefined || mayTxn(user, requestTxn))",
    replace: "(requestTxn === undefined || user.name !== undefined)",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() authorizes every operation of a transaction, at any depth",
    ],
  },
  {
    name: "any user may revoke or renew any lease",
    file: "core/state_machine/apply_command.ts",
    search: "user.mayWriteKeysOf(id);",
    replace: "id >= 0n || user.isRoot;",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() requires write access to all keys on a lease to use it",
    ],
  },
  {
    name: "a lease's cached permission ignores newly attached keys",
    file: "core/lease/lease_table.ts",
    search: "if (known !== null && this.isAttached(known, id)) return false;",
    replace: "if (known !== null || checks.has(id)) return known === null;",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() requires write access to all keys on a lease to use it",
    ],
  },
  {
    name: "cached rights survive a role change",
    file: "core/state_machine/auth/auth_table.ts",
    search: "this.#rights.clear();",
    replace: "if (this.#version % 2 === 0) this.#rights.clear();",
    caughtBy: [
      "core/state_machine/access_test.ts",
      "Machine.apply() rejects a login after a password change or the user's deletion",
    ],
  },
];
