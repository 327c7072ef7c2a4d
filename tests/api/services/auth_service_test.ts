import { assert, assertEquals, assertRejects } from "@std/assert";
import { ANONYMOUS_CONTEXT, type CallContext } from "../../../src/api/call_context.ts";
import { serve } from "../../../src/api/contract.ts";
import { createServices } from "../../../src/api/services/services.ts";
import { GrpcCode, RpcError } from "../../../src/base/rpc_error.ts";
import {
  AUTH,
  type AuthRoleGetResponse,
  type AuthStatusResponse,
  type AuthUserGetResponse,
} from "../../../src/proto/auth.ts";
import { create } from "../../../src/proto/codec.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import { LocalMember } from "../../support/local_member.ts";

function setUp() {
  const member = new LocalMember();
  const methods = serve(AUTH, createServices(member).auth);
  const call = (name: string, fields: object = {}, context: CallContext = ANONYMOUS_CONTEXT) => {
    const method = methods.find((served) => served.rpc.name.endsWith(`.Auth/${name}`));
    if (method?.shape !== "unary") throw new Error(`There is no method ${name}`);
    return method.serve(create(method.rpc.request, fields), context);
  };
  return { member, call };
}

const PERMISSION = { permType: 0, key: new Uint8Array([1]), rangeEnd: new Uint8Array() };
const USER = "etcdserver: user name not found";
const ROLE = "etcdserver: role name not found";
/** Each method's error on an empty auth store. */
const ERRORS: Readonly<Record<string, string>> = {
  AuthEnable: "etcdserver: root user does not exist",
  Authenticate: "etcdserver: authentication is not enabled",
  UserGet: USER,
  UserDelete: USER,
  UserChangePassword: USER,
  UserGrantRole: USER,
  UserRevokeRole: USER,
  RoleGet: ROLE,
  RoleDelete: ROLE,
  RoleGrantPermission: ROLE,
  RoleRevokePermission: ROLE,
};

Deno.test("AuthService starts with authentication off and no users or roles", async () => {
  const { member, call } = setUp();
  const { clusterId, memberId, term: raftTerm, leader: leaderId } = member.status();
  const header = { clusterId, memberId, revision: 1, raftTerm, leaderId };
  assertEquals(await call("AuthStatus"), { header, enabled: false, authRevision: 1 });
  assertEquals(await call("AuthDisable"), { header });
  assertEquals(await call("UserList"), { header, users: [] });
  assertEquals(await call("RoleList"), { header, roles: [] });
});

Deno.test("AuthService fails with etcd's codes and messages", async () => {
  const { call } = setUp();
  for (const [name, text] of Object.entries(ERRORS)) {
    const fields = name === "RoleGrantPermission" ? { perm: PERMISSION } : {};
    const error = await assertRejects(() => call(name, fields), RpcError);
    assertEquals([error.code, error.message], [GrpcCode.FAILED_PRECONDITION, text], name);
  }
  for (const [kind, name] of [["user", "UserAdd"], ["role", "RoleAdd"]]) {
    const empty = await assertRejects(() => call(name), RpcError);
    const text = `etcdserver: ${kind} name is empty`;
    assertEquals([empty.code, empty.message], [GrpcCode.INVALID_ARGUMENT, text]);
  }
  await assertRejects(() => call("RoleGrantPermission"), RpcError, "permission not given");
});

Deno.test("AuthService stores users and roles, and enables authentication only once root has its role", async () => {
  const { call } = setUp();
  await call("RoleAdd", { name: "reader" });
  await call("RoleGrantPermission", { name: "reader", perm: PERMISSION });
  await call("UserAdd", { name: "root", password: "secret" });
  await assertRejects(() => call("AuthEnable"), RpcError, "root user does not have root role");
  for (const role of ["root", "reader"]) await call("UserGrantRole", { user: "root", role });
  const user = await call("UserGet", { name: "root" });
  assertEquals((user as AuthUserGetResponse).roles, ["reader", "root"]);
  const role = await call("RoleGet", { role: "reader" });
  assertEquals((role as AuthRoleGetResponse).perm, [PERMISSION]);
  const status = await call("AuthStatus");
  assertEquals((status as AuthStatusResponse).authRevision, 6);
  await call("AuthEnable");
  await assertRejects(() => call("AuthEnable"), RpcError, "user name is empty");
  const now = await call("AuthStatus") as AuthStatusResponse;
  assertEquals([now.enabled, now.authRevision], [true, 6]);
});

Deno.test("AuthService proposes passwords only as individually salted hashes", async () => {
  const { member, call } = setUp();
  const bodies: string[] = [];
  const propose = member.propose.bind(member);
  member.propose = (kind, body, options) => {
    bodies.push(new TextDecoder().decode(body));
    return propose(kind, body, options);
  };
  await call("UserAdd", { name: "ann", password: "open sesame" });
  const passwordOf = (name: string) =>
    new TextDecoder().decode(member.machine.auth.user(name)?.password);
  const first = passwordOf("ann");
  await call("UserChangePassword", { name: "ann", password: "open sesame" });
  await call("UserAdd", { name: "bob", password: "open sesame", options: { noPassword: true } });
  assert(bodies.every((body) => !body.includes("sesame")));
  const [, scheme, parameters, salt, hash] = first.split("$");
  assertEquals([scheme, parameters], ["pbkdf2-sha512", "i=210000"]);
  // The stored text is enough to verify the password independently.
  const bits = { name: "PBKDF2", hash: "SHA-512", iterations: 210_000 };
  const secret = new TextEncoder().encode("open sesame");
  const key = await crypto.subtle.importKey("raw", secret, "PBKDF2", false, ["deriveBits"]);
  const derived = await crypto.subtle.deriveBits(
    { ...bits, salt: Uint8Array.fromBase64(salt) },
    key,
    512,
  );
  assertEquals(new Uint8Array(derived).toBase64(), hash);
  assert(passwordOf("ann") !== first);
  assertEquals(passwordOf("bob"), "");
});

Deno.test("AuthService serves nothing without a quorum or on a learner", async () => {
  const { member, call } = setUp();
  const names = Object.keys(AUTH);
  assertEquals(names.length, 17);
  member.state.refusal = new MemberError("timed out", "alone");
  for (const name of names) {
    await assertRejects(() => call(name), MemberError, "alone", name);
  }
  member.state.isLearner = true;
  for (const name of names) {
    await assertRejects(() => call(name), RpcError, "rpc not supported for learner", name);
  }
});

Deno.test("AuthService hashes no password for a user that already exists", async () => {
  let hashCount = 0;
  const { auth } = createServices(new LocalMember(), {
    deriveHash() {
      hashCount++;
      return Promise.resolve(new Uint8Array(64));
    },
  });
  const add = () =>
    auth.userAdd({ name: "ann", password: "x", hashedPassword: "" }, ANONYMOUS_CONTEXT);
  await add();
  await assertRejects(add, RpcError, "etcdserver: user name already exists");
  assertEquals(hashCount, 1);
});
