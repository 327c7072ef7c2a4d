/** Arbitraries for auth and admin requests from arbitrary users. */
import fc from "../support/packages/fast_check.ts";
import { FROM_KEY, KEYS } from "./keys.ts";
import { key, kvCall, LEASES, rangeEnd } from "./kv_arbitraries.ts";
import { leaseCall } from "./lease_arbitraries.ts";
import { type Call, call } from "./sequence.ts";

/** The users besides root that usually exist. */
export const USERS: readonly string[] = ["ann", "bob", "cid"];
export const ROLES: readonly string[] = ["r1", "r2", "r3", "r4"];
/** The password of every user. */
export const PASSWORD = "open sesame";

/** A request and the user who sends it. */
export type UserRequest = readonly [caller: string, Call];

const user = fc.oneof(
  { weight: 12, arbitrary: fc.constantFrom(...USERS) },
  { weight: 1, arbitrary: fc.constantFrom("root", "dan", "") },
);
const role = fc.oneof(
  { weight: 12, arbitrary: fc.constantFrom(...ROLES) },
  { weight: 1, arbitrary: fc.constantFrom("root", "r5", "") },
);

/**
 * The range end of a role's permission for `key`, fixed within a scenario. Of two permissions with
 * the same key, etcd finds only the first, so it would fail to replace the second.
 */
function endOf(turn: number, role: string, key: string): string {
  const ends = ["", FROM_KEY, FROM_KEY, ...KEYS].filter((end) =>
    // Newer etcd releases reject other range ends.
    end === "" || end === FROM_KEY || atob(end) > atob(key)
  );
  return ends[(turn + 7 * ROLES.indexOf(role) + 3 * KEYS.indexOf(key) + 10) % ends.length];
}

function grantTo(name: string, permType: string, turn: number, key: string): Call {
  const perm = { permType, key, range_end: endOf(turn, name, key) };
  return call("/v3/auth/role/grant", { name, perm });
}

const permType = fc.constantFrom("READ", "WRITE", "READWRITE");

/** Root's setup for a scenario: keys on leases, permissions for roles, and roles for users. */
function begin(turn: number): fc.Arbitrary<Call[]> {
  const permission = fc.tuple(fc.constantFrom(...ROLES), permType, key)
    .map(([role, permType, key]) => grantTo(role, permType, turn, key));
  const grant = fc.record({ user: fc.constantFrom(...USERS), role: fc.constantFrom(...ROLES) })
    .map((request) => call("/v3/auth/user/grant", request));
  const onLease = fc.tuple(fc.constantFrom(...LEASES), key).map(([lease, key]) => [
    call("/v3/lease/grant", { ID: lease, TTL: 600 }),
    call("/v3/kv/put", { key, lease }),
  ]);
  return fc.tuple(
    fc.array(onLease, { minLength: 1, maxLength: 3 }).map((calls) => calls.flat()),
    fc.array(permission, { minLength: 4, maxLength: 12 }),
    fc.array(grant, { minLength: 2, maxLength: 6 }),
  ).map((calls) => calls.flat());
}

/** Requests that read or change users and roles. */
function authCall(turn: number): fc.Arbitrary<Call> {
  const calls = (path: string, request: fc.Arbitrary<object>) =>
    request.map((request) => call(`/v3/auth/${path}`, request));
  const granted = fc.tuple(role, permType, key)
    .map(([role, permType, key]) => grantTo(role, permType, turn, key));
  const revoked = fc.tuple(role, key)
    .map(([role, key]) => ({ role, key, range_end: endOf(turn, role, key) }));
  const password = fc.constant(PASSWORD);
  const nothing = fc.constant({});
  return fc.oneof(
    { weight: 8, arbitrary: granted },
    { weight: 4, arbitrary: calls("role/revoke", revoked) },
    { weight: 2, arbitrary: calls("role/get", fc.record({ role })) },
    { weight: 1, arbitrary: calls("role/list", nothing) },
    { weight: 2, arbitrary: calls("role/add", fc.record({ name: role })) },
    { weight: 1, arbitrary: calls("role/delete", fc.record({ role })) },
    { weight: 5, arbitrary: calls("user/grant", fc.record({ user, role })) },
    { weight: 3, arbitrary: calls("user/revoke", fc.record({ name: user, role })) },
    { weight: 2, arbitrary: calls("user/get", fc.record({ name: user })) },
    { weight: 1, arbitrary: calls("user/list", nothing) },
    { weight: 1, arbitrary: calls("user/add", fc.record({ name: user, password })) },
    { weight: 1, arbitrary: calls("user/changepw", fc.record({ name: user, password })) },
    { weight: 1, arbitrary: calls("user/delete", fc.record({ name: user })) },
    { weight: 1, arbitrary: calls("enable", nothing) },
  );
}

/** Cluster, maintenance, lock and election requests. */
const clusterCall = fc.constantFrom(
  call("/v3/cluster/member/list", {}),
  call("/v3/cluster/member/remove", { ID: "404" }),
  call("/v3/cluster/member/promote", { ID: "404" }),
  call("/v3/cluster/member/update", { ID: "404", peerURLs: ["http://127.0.0.1:9"] }),
  call("/v3/maintenance/alarm", {}),
  call("/v3/maintenance/alarm", { action: "DEACTIVATE", alarm: "NOSPACE" }),
  call("/v3/maintenance/status", {}),
  call("/v3/maintenance/hash", {}),
  call("/v3/maintenance/defragment", {}),
  call("/v3/kv/compaction", { revision: "1" }),
  call("/v3/lock/unlock", { key: KEYS[0] }),
  call("/v3/election/leader", { name: KEYS[0] }),
);

const watchCall = fc.record({ key, range_end: rangeEnd })
  .map((create_request) => call("/v3/watch", { create_request }));

const onLease = fc.tuple(
  fc.constantFrom("grant", "revoke", "timetolive"),
  fc.constantFrom(...LEASES),
)
  .map(([name, ID]) =>
    call(`/v3/lease/${name}`, { ID, ...(name === "grant" ? { TTL: 600 } : { keys: true }) })
  );

/** Excludes server-chosen lease IDs, which differ between the servers. */
const hasGivenLease = ({ path, body }: Call) =>
  !path.endsWith("grant") || /"ID":"?-?[1-9]/.test(body);

/** A scenario: root's setup, then requests from all users. */
export const turn: fc.Arbitrary<readonly UserRequest[]> = fc.nat({ max: 1_000 }).chain((turn) => {
  const caller = fc.oneof(
    { weight: 2, arbitrary: fc.constant("root") },
    { weight: 9, arbitrary: fc.constantFrom(...USERS) },
    { weight: 1, arbitrary: fc.constantFrom("anonymous") },
  );
  const request = fc.oneof(
    { weight: 20, arbitrary: fc.tuple(caller, kvCall) },
    { weight: 4, arbitrary: fc.tuple(caller, onLease) },
    { weight: 2, arbitrary: fc.tuple(caller, leaseCall.filter(hasGivenLease)) },
    { weight: 2, arbitrary: fc.tuple(caller, watchCall) },
    { weight: 2, arbitrary: fc.tuple(caller, authCall(turn)) },
    { weight: 4, arbitrary: fc.tuple(fc.constant("root"), authCall(turn)) },
    { weight: 1, arbitrary: fc.tuple(caller, clusterCall) },
  );
  const requests = fc.array(request, { minLength: 40, maxLength: 40 });
  return fc.tuple(begin(turn), requests).map(([calls, requests]) => [
    ...calls.map((call): UserRequest => ["root", call]),
    ...requests,
  ]);
});
