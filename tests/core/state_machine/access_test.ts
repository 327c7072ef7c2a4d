/** Compares the state machine's authorization with a naive check of every key. */
import { assert, assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { recordKey } from "../../../src/core/state_machine/databases/layout.ts";
import { encodeMemberAttributes } from "../../../src/core/state_machine/member.ts";
import { NO_STORAGE_ID } from "../../../src/core/state_machine/membership_change.ts";
import { AuthCommand } from "../../../src/proto/auth_command.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { type Command, CommandKind, encodeNumberBody } from "../../../src/proto/command.ts";
import { Login } from "../../../src/proto/login.ts";
import { Compare, type PutResponse, RangeRequest, type RequestOp } from "../../../src/proto/kv.ts";
import * as make from "./batches.ts";
import { sized } from "../../support/size.ts";

const { bytes } = make;

/** Keys of one or two letters. */
const LETTERS = ["a", "b", "c", "d"];
const KEYS = LETTERS.flatMap((first) => [first, ...LETTERS.map((second) => first + second)]);
const END = "e";

interface Grant {
  readonly type: number;
  readonly key: string;
  readonly rangeEnd: string;
}

/** A machine that applies single commands on behalf of given logins. */
class AuthFixture {
  machine = new Machine();
  #number = 0;

  constructor() {
    this.request(Login.Internal, {
      kind: CommandKind.Level,
      body: encodeNumberBody(3),
      identity: null,
    });
    this.auth({ userAdd: { name: "root", password: "", hashedPassword: btoa("secret") } });
    this.auth({ userGrantRole: { user: "root", role: "root" } });
  }

  request(login: number, command: Command) {
    const commands = [{ ...command, login }];
    return this.machine.apply(make.batch(commands, { origin: 1n, number: ++this.#number }))
      .results[0];
  }

  /** Applies a command and returns why it was rejected, or null. */
  reason(login: number, command: Command): string | null {
    return this.request(login, command).reason;
  }

  auth(change: AuthCommand, login: number = Login.Internal): string | null {
    const body = encodeToBytes(AuthCommand, change);
    return this.reason(login, { kind: CommandKind.Auth, body, identity: null });
  }

  enable(): void {
    const body = new Uint8Array();
    assertEquals(this.reason(0, { kind: CommandKind.AuthEnable, body, identity: null }), null);
  }

  addUser(name: string, grants: readonly Grant[], role = `of ${name}`): number {
    this.auth({ userAdd: { name, password: "", hashedPassword: btoa(`hash of ${name}`) } });
    this.auth({ roleAdd: { name: role } });
    this.auth({ userGrantRole: { user: name, role } });
    for (const { type, key, rangeEnd } of grants) {
      const perm = { permType: type, key: bytes(key), rangeEnd: bytes(rangeEnd) };
      this.auth({ roleGrantPermission: { name: role, perm } });
    }
    return this.login(name);
  }

  login(name: string): number {
    const login = this.machine.auth.loginOf(name, true);
    assert(login !== null);
    return login;
  }
}

const bound = fc.constantFrom(...KEYS, END);
const rangeEnd = fc.oneof(fc.constant(""), fc.constant("\0"), bound, bound);
const grant: fc.Arbitrary<Grant> = fc.record({ type: fc.nat(2), key: bound, rangeEnd });
const interval = fc.record({ key: fc.constantFrom(...KEYS), rangeEnd })
  .filter(({ key, rangeEnd }) => rangeEnd === "" || rangeEnd === "\0" || key < rangeEnd);

/** Whether the interval of a permission or request contains a key. */
function holds({ key, rangeEnd }: { readonly key: string; readonly rangeEnd: string }, at: string) {
  if (rangeEnd === "") return at === key;
  return at >= key && (rangeEnd === "\0" || at < rangeEnd);
}

/**
 * The reference authorizer. It checks every interval bound and the keys just after it, since all
 * keys between two of those have the same permissions.
 */
class NaiveAuthorizer {
  readonly #probes: readonly string[];

  constructor(readonly grants: readonly Grant[]) {
    const ends = [
      "",
      "~~~",
      ...KEYS,
      END,
      ...grants.flatMap(({ key, rangeEnd }) => [key, rangeEnd]),
    ];
    this.#probes = ends.flatMap((end) => [end, `${end}\0`, `${end}\0\0`]);
  }

  may(type: number, requested: { readonly key: string; readonly rangeEnd: string }): boolean {
    const ofType = this.grants.filter((grant) => grant.type === type || grant.type === 2);
    return this.#probes.filter((at) => holds(requested, at))
      .every((at) => ofType.some((grant) => holds(grant, at)));
  }
}

const READ = 0;
const WRITE = 1;

interface Operation {
  readonly kind: "range" | "put" | "delete";
  readonly key: string;
  readonly rangeEnd: string;
  readonly prevKv: boolean;
}
const operation: fc.Arbitrary<Operation> = fc.tuple(
  interval,
  fc.constantFrom("range" as const, "put" as const, "delete" as const),
  fc.boolean(),
).map(([interval, kind, prevKv]) =>
  kind === "put" ? { ...interval, rangeEnd: "", kind, prevKv } : { ...interval, kind, prevKv }
);

function mayOperate(
  reference: NaiveAuthorizer,
  { kind, prevKv, ...requested }: Operation,
): boolean {
  const writes = kind !== "range";
  const reads = kind === "range" || prevKv;
  return (!writes || reference.may(WRITE, requested)) && (!reads || reference.may(READ, requested));
}

function toOp({ kind, prevKv, ...requested }: Operation): RequestOp {
  const key = bytes(requested.key);
  const rangeEnd = bytes(requested.rangeEnd);
  if (kind === "put") return { requestPut: { ...PUT, key, prevKv } };
  if (kind === "delete") return { requestDeleteRange: { key, rangeEnd, prevKv } };
  return { requestRange: create(RangeRequest, { key, rangeEnd }) };
}
const PUT = {
  value: new Uint8Array(),
  lease: 0n,
  ignoreValue: false,
  ignoreLease: false,
};

Deno.test("UserRights agrees with a key-by-key check on random intervals", async () => {
  const property = fc.property(
    fc.array(grant, { maxLength: 6 }),
    fc.array(interval, { minLength: 1, maxLength: 20 }),
    (grants, intervals) => {
      const table = new AuthFixture();
      const login = table.addUser("ann", grants);
      table.enable();
      const rights = table.machine.auth.rightsOf(login);
      assert(typeof rights !== "string");
      const perms = table.machine.auth.permissions("of ann") ?? [];
      // Use the stored permissions, because some grants were rejected or replaced.
      const reference = new NaiveAuthorizer(perms.map(({ permType, key, rangeEnd }) => ({
        type: permType,
        key: text(key),
        rangeEnd: text(rangeEnd),
      })));
      for (const requested of intervals) {
        const [key, end] = [bytes(requested.key), bytes(requested.rangeEnd)];
        const about = JSON.stringify([grants, requested]);
        assertEquals(rights.mayRead(key, end), reference.may(READ, requested), `read ${about}`);
        assertEquals(rights.mayWrite(key, end), reference.may(WRITE, requested), `write ${about}`);
      }
      const { leases } = table.machine;
      [...new Set(intervals.map(({ key }) => key))].forEach((key, i) => {
        const id = BigInt(i + 1);
        leases.grant(id, 60);
        leases.attach(id, bytes(key));
        assertEquals(rights.mayReadKeysOf(id), reference.may(READ, { key, rangeEnd: "" }));
        assertEquals(rights.mayWriteKeysOf(id), reference.may(WRITE, { key, rangeEnd: "" }));
      });
    },
  );
  await fc.assert(property, { numRuns: sized(40, 400), seed: 17 });
});

Deno.test("Machine.apply() authorizes every operation of a transaction, at any depth", async () => {
  const branch = fc.array(operation, { maxLength: 2 });
  const property = fc.property(
    fc.array(grant, { minLength: 2, maxLength: 6 }),
    fc.array(interval, { maxLength: 1 }),
    fc.tuple(branch, branch, branch, branch),
    (grants, compared, [success, failure, innerSuccess, innerFailure]) => {
      const table = new AuthFixture();
      const login = table.addUser("ann", grants);
      table.enable();
      const perms = table.machine.auth.permissions("of ann") ?? [];
      const reference = new NaiveAuthorizer(perms.map(({ permType, key, rangeEnd }) => ({
        type: permType,
        key: text(key),
        rangeEnd: text(rangeEnd),
      })));
      const requestTxn = {
        compare: [],
        success: innerSuccess.map(toOp),
        failure: innerFailure.map(toOp),
      };
      const compare = compared.map(({ key, rangeEnd }) =>
        create(Compare, { key: bytes(key), rangeEnd: bytes(rangeEnd) })
      );
      const request = {
        compare,
        success: success.map(toOp),
        failure: [...failure.map(toOp), { requestTxn }],
      };
      const isPermitted = compared.every((requested) => reference.may(READ, requested)) &&
        [success, failure, innerSuccess, innerFailure].flat().every((op) =>
          mayOperate(reference, op)
        );
      const isRefused = table.reason(login, make.txn(request)) === "permission denied";
      assertEquals(isRefused, !isPermitted, JSON.stringify([grants, compared, success, failure]));
    },
  );
  // Forty runs would miss a put that returns a value which its user may not read.
  await fc.assert(property, { numRuns: 400, seed: 17 });
});

function text(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}

const ALL = { type: 2, key: "a", rangeEnd: "b" };

Deno.test("Machine.apply() rejects anonymous commands only while authentication is enabled", () => {
  const table = new AuthFixture();
  assertEquals(table.reason(Login.Anonymous, make.putText("a", "1")), null);
  table.enable();
  assertEquals(table.reason(Login.Anonymous, make.putText("a", "2")), "user name empty");
  assertEquals(table.reason(table.login("root"), make.putText("a", "3")), null);
  const disable = { kind: CommandKind.AuthDisable, body: new Uint8Array(), identity: null };
  assertEquals(table.reason(Login.Anonymous, disable), "user name empty");
  assertEquals(table.reason(table.login("root"), disable), null);
  assertEquals(table.reason(Login.Anonymous, make.putText("a", "4")), null);
  assertEquals(make.contents(table.machine), { a: "4" });
});

Deno.test("Machine.apply() rejects a login after a password change or the user's deletion", () => {
  const table = new AuthFixture();
  const first = table.addUser("ann", [ALL]);
  const byCertificate = table.machine.auth.loginOf("ann", false) ?? 0;
  table.enable();
  assertEquals(table.reason(first, make.putText("a", "1")), null);
  table.auth({ userChangePassword: { name: "ann", password: "", hashedPassword: btoa("other") } });
  assertEquals(table.reason(first, make.putText("a", "2")), "old auth revision");
  assertEquals(table.reason(byCertificate, make.putText("a", "3")), null);
  const second = table.login("ann");
  table.auth({ userDelete: { name: "ann" } });
  for (const login of [first, second, byCertificate]) {
    assertEquals(table.reason(login, make.putText("a", "4")), "old auth revision");
  }
  assertEquals(make.contents(table.machine), { a: "3" });
});

Deno.test("Machine.apply() reserves administrative commands for root", () => {
  const table = new AuthFixture();
  const ann = table.addUser("ann", [{ type: 2, key: "a", rangeEnd: "\0" }]);
  table.enable();
  const forRoot = [
    make.compaction({ revision: 1 }),
    make.alarm({ action: 1, memberId: 1n, alarm: 1 }),
    make.alarm({ action: 2, memberId: 1n, alarm: 1 }),
    { kind: CommandKind.AuthEnable, body: new Uint8Array(), identity: null },
    { kind: CommandKind.TokenSecret, body: new Uint8Array(32), identity: null },
  ];
  for (const command of forRoot) {
    assertEquals(table.reason(ann, command), "permission denied");
    assertEquals(table.reason(table.login("root"), command), null);
  }
  assertEquals(table.auth({ roleAdd: { name: "x" } }, ann), "permission denied");
  assertEquals(table.reason(ann, make.alarm({ action: 0 })), null);
  assertEquals(table.reason(ann, make.leaseGrant({ id: 1n, ttl: 9 })), null);
});

Deno.test("Machine.apply() accepts members' own commands without a login", () => {
  const table = new AuthFixture();
  table.enable();
  const { machine } = table;
  const member = { id: 1n, name: "", peerUrls: [], clientUrls: [], isLearner: false };
  machine.members.bootstrap([{ ...member, instanceId: NO_STORAGE_ID }]);
  // A batch without an origin is the leader's own.
  assertEquals(make.applyOne(machine, make.compaction({ revision: 1 })).reason, null);
  // A member publishes its attributes at startup.
  const attributes = { id: 1n, name: "one", clientUrls: [], instanceId: NO_STORAGE_ID };
  const body = encodeMemberAttributes(attributes);
  const publish = { kind: CommandKind.MemberAttributes, body, identity: null };
  assertEquals(table.reason(Login.Anonymous, publish), null);
});

Deno.test("Machine.apply() requires write access to all keys on a lease to use it", () => {
  const table = new AuthFixture();
  const ann = table.addUser("ann", [ALL]);
  const root = table.login("root");
  table.enable();
  const [mine, ours] = [1n, 2n];
  for (const id of [mine, ours]) table.request(ann, make.leaseGrant({ id, ttl: 9 }));
  for (const lease of [mine, ours]) {
    for (const key of ["a", "a1", "a2"]) {
      assertEquals(table.reason(ann, make.putText(`${key}${lease}`, "", { lease })), null);
    }
  }
  for (const key of ["b", "c"]) table.request(root, make.putText(key, "", { lease: ours }));
  const uses = [
    make.putText("a3", "", { lease: ours }),
    make.txn({
      success: [{ requestPut: { ...PUT, key: bytes("a3"), prevKv: false, lease: ours } }],
    }),
    make.leaseRenew({ id: ours }),
    make.leaseRevoke({ id: ours }),
  ];
  for (const inTheWay of ["c", "b"]) {
    for (let again = 0; again < 2; again++) {
      for (const use of uses) assertEquals(table.reason(ann, use), "permission denied");
    }
    table.request(root, make.deleteRange({ key: bytes(inTheWay) }));
  }
  // The forbidden keys are gone, and the cached checks of the others still hold.
  for (const use of uses) assertEquals(table.reason(ann, use), null);
  assertEquals(table.reason(ann, make.leaseRevoke({ id: mine })), null);
});

Deno.test("Machine.apply() returns a stored response only to the login that sent the request", () => {
  const table = new AuthFixture();
  const ann = table.addUser("ann", [ALL]);
  const eve = table.addUser("eve", [ALL]);
  table.enable();
  table.request(ann, make.putText("a", "secret"));
  const identity = { client: 7n, sequence: 1 };
  const read = { ...make.putText("a", "new", { prevKv: true }), identity };
  const first = table.request(ann, read);
  assertEquals(first.reason, null);
  assertEquals(table.request(eve, read).reason, "identity expired");
  assertEquals(table.machine.storedResultOf({ ...read, login: eve })?.reason, "identity expired");
  const copy = make.restarted(table.machine);
  assertEquals(copy.storedResultOf({ ...read, login: eve })?.reason, "identity expired");
  for (const machine of [table.machine, copy]) {
    const { response } = machine.storedResultOf({ ...read, login: ann }) ?? {};
    assertEquals(text((response as PutResponse).prevKv?.value ?? new Uint8Array()), "secret");
  }
  // A rejection for an invalid login is not stored, so the client can log in again and retry.
  const next = { ...make.putText("a", "third"), identity: { client: 7n, sequence: 2 } };
  assertEquals(table.reason(12_345, next), "old auth revision");
  assertEquals(table.reason(ann, next), null);
  const disable = { kind: CommandKind.AuthDisable, body: new Uint8Array(), identity: null };
  table.request(table.login("root"), disable);
  assertEquals(
    table.reason(Login.Anonymous, next),
    null,
    "logins are ignored once authentication is off",
  );
});

Deno.test("Machine.apply() does not let denied requests evict stored results", () => {
  const table = new AuthFixture();
  const ann = table.addUser("ann", [ALL]);
  const eve = table.addUser("eve", []);
  table.enable();
  const mine = { ...make.putText("a", "1"), identity: { client: 7n, sequence: 1 } };
  const { revision } = table.request(ann, mine);
  for (let client = 100n; client < 5_000n; client++) {
    const command = { ...make.putText("a", "2"), identity: { client, sequence: 1 } };
    assertEquals(table.reason(eve, command), "permission denied");
  }
  assertEquals([table.request(ann, mine).reason, table.machine.store.revision], [null, revision]);
});

Deno.test("AuthTable protects the root user and role while authentication is enabled", () => {
  const table = new AuthFixture();
  table.addUser("ann", []);
  table.enable();
  const { revision } = table.machine.auth;
  const refused = "invalid auth management";
  assertEquals(table.auth({ userDelete: { name: "root" } }), refused);
  assertEquals(table.auth({ userRevokeRole: { name: "root", role: "root" } }), refused);
  assertEquals(table.auth({ roleDelete: { role: "root" } }), refused);
  assertEquals(table.machine.auth.revision, revision);
});

Deno.test("AuthTable.enable() requires a root user with the root role", () => {
  const machine = new Machine();
  const { auth } = machine;
  assertEquals(auth.enable(), "no root user");
  auth.addUser("root", encodeUtf8("hash"), false);
  assertEquals(auth.enable(), "root lacks role");
  auth.grantRole("root", "root");
  const { revision } = auth;
  assertEquals([auth.enable(), auth.enable(), auth.revision], [null, null, revision]);
  assertEquals([auth.disable(), auth.disable(), auth.revision], [null, null, revision + 1]);
});

Deno.test("Machine.restore() restores the auth state, token secret and logins", () => {
  const table = new AuthFixture();
  const ann = table.addUser("ann", [ALL]);
  table.enable();
  const secret = Uint8Array.from({ length: 32 }, (_, i) => i);
  const setSecret = { kind: CommandKind.TokenSecret, body: secret, identity: null };
  assertEquals(table.reason(Login.Internal, setSecret), null);
  const other = { ...setSecret, body: new Uint8Array(32) };
  assertEquals(table.reason(Login.Internal, other), null);
  const inBackup = new Machine();
  const { header, segments } = table.machine.snapshot({ isBackup: true });
  inBackup.restore(header, segments);
  assertEquals([inBackup.auth.isEnabled, inBackup.auth.tokenSecret.length], [true, 0]);
  const { auth } = make.restarted(table.machine);
  assertEquals([auth.isEnabled, auth.tokenSecret], [true, secret]);
  const rights = auth.rightsOf(ann);
  assert(typeof rights !== "string" && rights.mayWrite(bytes("a"), bytes("b")));
  assert(!rights.mayWrite(bytes("a"), bytes("c")));
});

Deno.test("UserRights reserves database keys for root, and allows reading all keys while none exist", () => {
  const fixture = new AuthFixture();
  const ann = fixture.addUser("ann", [{ type: 2, key: "\0", rangeEnd: "\0" }]);
  fixture.enable();
  const [root, { auth }] = [fixture.login("root"), fixture.machine];
  const may = (login: number, key: string, rangeEnd = "") => {
    const rights = auth.rightsOf(login);
    assert(typeof rights !== "string");
    return rights.mayRead(bytes(key), bytes(rangeEnd));
  };
  assertEquals(
    [may(ann, "\0", "\0"), may(ann, "a", "\0"), may(ann, "\0kv:shop")],
    [true, true, false],
  );
  const record = make.put({ key: recordKey("shop"), value: bytes("x") });
  assertEquals(fixture.reason(ann, record), "permission denied");
  assertEquals(fixture.reason(root, record), null);
  assertEquals(
    [may(ann, "\0", "\0"), may(ann, "a", "\0"), may(ann, "\0", "\0kv")],
    [false, true, true],
  );
  assertEquals([may(root, "\0", "\0"), may(root, "\0kv:shop")], [true, true]);
  const bob = fixture.addUser("bob", [{ type: 2, key: "\0a", rangeEnd: "\0c" }]);
  assertEquals([may(bob, "\0b"), may(bob, "\0c")], [true, false]);
  // A lease that has database keys attached is reserved for root too.
  fixture.request(root, make.leaseGrant({ id: 5n, ttl: 60 }));
  fixture.request(root, make.put({ key: recordKey("bank"), lease: 5n }));
  assertEquals(fixture.reason(ann, make.leaseRevoke({ id: 5n })), "permission denied");
});
