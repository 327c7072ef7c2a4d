/** `KeySpace` passes a call that it does not list, so a new call could escape a namespace. */
import { assertEquals, assertThrows } from "@std/assert";
import { KeySpace } from "../../src/client/wrappers/key_space.ts";
import { ALL_CALLS } from "../../src/proto/all_calls.ts";
import { OWNER } from "../../src/proto/owner.ts";

/** The calls that pass unchanged, by their reason. */
const UNCHANGED = {
  "it has no key": `
    KV/Compact Keys/RaiseLevel Clock/Now
    Lease/LeaseGrant Lease/LeaseRevoke Lease/LeaseLeases Lease/LeaseKeepAlive`,
  "it administers the whole store": `
    Cluster/MemberList Cluster/MemberAdd Cluster/MemberRemove Cluster/MemberUpdate
    Cluster/MemberPromote Maintenance/Status Maintenance/Alarm Maintenance/Hash Maintenance/HashKV
    Maintenance/Defragment Maintenance/MoveLeader Maintenance/Downgrade Maintenance/Snapshot
    Databases/Create Databases/List Databases/Drop Databases/TokenAdd Databases/TokenRemove
    Databases/Advance`,
  "users belong to the whole store, and the keys of permissions are absolute": `
    Auth/AuthEnable Auth/AuthDisable Auth/AuthStatus Auth/Authenticate Auth/UserAdd Auth/UserGet
    Auth/UserList Auth/UserDelete Auth/UserChangePassword Auth/UserGrantRole Auth/UserRevokeRole
    Auth/RoleAdd Auth/RoleGet Auth/RoleList Auth/RoleDelete Auth/RoleGrantPermission
    Auth/RoleRevokePermission Tokens/Issue Feed/Rights`,
  "only etcd's clients send it, and this client builds its locks from keys": `
    Lock/Lock Lock/Unlock
    Election/Campaign Election/Proclaim Election/Leader Election/Observe Election/Resign`,
  "only a read replica's server sends it, for a client of Deno KV": "Databases/Relay",
};
const REFUSED = ["Databases/Read", "Databases/Write"];

const CALLS = [...ALL_CALLS, ...Object.values(OWNER)];
const LISTED = Object.values(UNCHANGED).flatMap((names) => names.trim().split(/\s+/));
/** The fields that hold a key, or the prefix of a queue's keys. */
const KEY_FIELDS = ["key", "keys", "rangeEnd", "namespace"];
/** Transactions contain each other, so a sample must end somewhere. */
const DEPTH_MAX = 6;

const encode = (text) => new TextEncoder().encode(text);
const nameOf = ({ name }) => name.split(".").at(-1);
const space = new KeySpace(encode("app/"));

/** A message with this key in each field of bytes. A list has one item for each case of a oneof. */
function sampleOf(schema, key, depth = 0, only = undefined) {
  const fields = schema.fields.filter((field) => !only || !field.oneof || field === only);
  return Object.fromEntries(fields.map(({ key: name, kind, schema, repeated, zero }) => {
    if (kind === "bytes") return [name, repeated ? [encode(key)] : encode(key)];
    if (schema === undefined || depth >= DEPTH_MAX && (repeated || /txn$/i.test(name))) {
      return [name, repeated ? [] : zero];
    }
    const sample = (only) => sampleOf(schema(), key, depth + 1, only);
    if (!repeated) return [name, sample()];
    const cases = schema().fields.filter(({ oneof }) => oneof);
    return [name, cases.length > 0 ? cases.map(sample) : [sample()]];
  }));
}

/** Each key in a message, with the path to it. */
function keysIn(value, path) {
  if (!(value instanceof Uint8Array)) {
    const parts = typeof value === "object" ? Object.entries(value ?? {}) : [];
    return parts.flatMap(([name, part]) =>
      keysIn(part, Array.isArray(value) ? path : [...path, name])
    );
  }
  const key = new TextDecoder().decode(value);
  return KEY_FIELDS.includes(path.at(-1)) ? [{ path: path.join("."), key }] : [];
}

Deno.test("KeySpace translates or refuses every call, unless it is listed with a reason", () => {
  const unchanged = CALLS.filter((rpc) => {
    const [request, response] = [sampleOf(rpc.request, "k"), sampleOf(rpc.response, "app/k")];
    if (!REFUSED.includes(nameOf(rpc))) {
      return space.addPrefix(rpc, request) === request &&
        space.stripPrefix(rpc, response) === response;
    }
    assertThrows(() => space.addPrefix(rpc, request), TypeError, "in a namespace");
    return false;
  });
  assertEquals(unchanged.map(nameOf).sort(), LISTED.toSorted());
});

Deno.test("KeySpace translates every key of such a call, in its request and its response", () => {
  const translated = CALLS.filter((rpc) => ![...LISTED, ...REFUSED].includes(nameOf(rpc)));
  const missed = translated.flatMap((rpc) => {
    const request = space.addPrefix(rpc, sampleOf(rpc.request, "k"));
    const response = space.stripPrefix(rpc, sampleOf(rpc.response, "app/k"));
    return [
      ...keysIn(request, [nameOf(rpc), "request"]).filter(({ key }) => key !== "app/k"),
      ...keysIn(response, [nameOf(rpc), "response"]).filter(({ key }) => key !== "k"),
    ];
  });
  assertEquals(missed, []);
});
