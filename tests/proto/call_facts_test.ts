/** Pins the facts of released calls, on which retries, namespaces and caches depend. */
import { assertEquals } from "@std/assert";
import { ALL_CALLS } from "../../src/proto/all_calls.ts";
import { ExtendedOp } from "../../src/proto/keys.ts";
import { KV } from "../../src/proto/kv.ts";
import { OWNER } from "../../src/proto/owner.ts";
import type { Rpc } from "../../src/proto/rpc.ts";

const CALLS: Rpc[] = [...ALL_CALLS, ...Object.values(OWNER)];

/** The released calls by `effect` and `retry`. */
const RELEASED = {
  "read always": `KV/Range KV/RangeStream Keys/Get Lease/LeaseTimeToLive Lease/LeaseLeases
    Election/Leader Databases/List Databases/Read`,
  "watch always": "Jobs/Wait Watch/Watch Feed/Follow Election/Observe",
  "status always": `Feed/Rights Clock/Now Cluster/MemberList Maintenance/Status Maintenance/Hash
    Maintenance/HashKV Maintenance/Snapshot Auth/AuthStatus Auth/UserGet Auth/UserList
    Auth/RoleGet Auth/RoleList`,
  "write identified": `KV/Put KV/DeleteRange KV/Txn Keys/Txn Keys/Increment Keys/Touch Jobs/Next
    Lease/LeaseRevoke Lock/Unlock Election/Proclaim Databases/Write Owner/Charge`,
  "write never": "Lock/Lock Election/Campaign Databases/Relay",
  "lease identified": "Lease/LeaseGrant",
  "admin never": `Cluster/MemberAdd Cluster/MemberRemove Cluster/MemberUpdate Cluster/MemberPromote
    Maintenance/MoveLeader Maintenance/Downgrade
    Databases/Create Databases/Drop Databases/TokenAdd Databases/TokenRemove`,
};

/** The calls that change state and are repeated without an identity, each with the reason. */
const REPEATED = {
  "Keys/RaiseLevel": "a level only rises",
  "Databases/Advance": "a version only rises",
  "Lease/LeaseKeepAlive": "a late renewal only extends a lease that still exists",
  "Maintenance/Defragment": "it changes no data",
  "Auth/Authenticate": "it only creates the token secret, if there is none",
  "Tokens/Issue": "it only creates the token secret, if there is none",
  "Tokens/SignIn": "it stores nothing",
  "Tokens/SignOut": "a sign-in that has ended never resumes",
  "Election/Resign": "it deletes only the key of one revision",
};

const nameOf = ({ name }: Rpc) => name.split(".").at(-1);

Deno.test("released calls keep their effect and their retry", () => {
  const declared = new Map(CALLS.map((rpc) => [nameOf(rpc), `${rpc.effect} ${rpc.retry}`]));
  for (const [facts, names] of Object.entries(RELEASED)) {
    for (const name of names.split(/\s+/)) assertEquals(declared.get(name), facts, name);
  }
});

Deno.test("a call that changes state is repeated without an identity only for a reason", () => {
  const repeated = CALLS.filter(({ effect, retry }) =>
    retry === "always" && !["read", "watch", "status"].includes(effect)
  );
  assertEquals(repeated.map(nameOf).sort(), Object.keys(REPEATED).sort());
});

Deno.test("a call has the request of the operation that it declares", () => {
  // etcd's transaction is an extended one with fewer kinds of operation.
  for (const rpc of CALLS.filter((rpc) => rpc.operation !== undefined && rpc !== KV.Txn)) {
    const field = ExtendedOp.fields.find(({ key }) => key === rpc.operation);
    assertEquals(field?.schema?.() === rpc.request, true, rpc.name);
  }
});
