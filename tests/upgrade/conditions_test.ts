// Clients and servers of different releases meet, and some errors differ only in their message. The
// sentences here are released: add to them, but never change one.
import { assert, assertEquals } from "@std/assert";
import { limitError, rpcError } from "../../src/api/errors.ts";
import { rangeTooLarge, TooMuchDataError } from "../../src/api/services/byte_limits.ts";
import { NoRoomError } from "../../src/backend/serverless/errors.ts";
import { reportsHostCondition } from "../../src/proto/conditions.ts";

/** By the server's reason: its sentence, and every condition that a client finds in it. */
const SENTENCES = {
  "compacted": ["etcdserver: mvcc: required revision has been compacted", "compacted"],
  "lease not found": ["etcdserver: requested lease not found", "lease not found"],
  "member not found": ["etcdserver: member not found", "member not found"],
  "no space": ["etcdserver: mvcc: database space exceeded", "no space", "rejected by state"],
  "request too large": ["etcdserver: request is too large", "request too large"],
  "too many operations": ["etcdserver: too many operations in txn request", "request too large"],
  "read too large": [
    "kvorum: the request reads too much data; use a narrower range or a limit, or sort by key",
    "read too large",
  ],
  "write too large": [
    "kvorum: the request compares or deletes too many keys; use a narrower range",
    "delete too large",
  ],
  "too many requests": ["etcdserver: too many requests", "busy"],
  "no leader": ["etcdserver: no leader", "no leader"],
  "not leader": ["etcdserver: not leader", "not leader"],
  "leader changed": ["etcdserver: leader changed", "leader changed"],
  "not supported for learner": ["etcdserver: rpc not supported for learner", "learner"],
  "unhealthy cluster": ["etcdserver: unhealthy cluster", "unhealthy cluster"],
  "identity expired": ["kvorum: request identity expired", "identity expired"],
  "authentication off": ["etcdserver: authentication is not enabled", "authentication off"],
  "authentication failed": [
    "etcdserver: authentication failed, invalid user ID or password",
    "wrong password",
    "rejected by state",
  ],
  "user name empty": ["etcdserver: user name is empty", "no credentials", "login required"],
  "invalid auth token": ["etcdserver: invalid auth token", "login required"],
  "old auth revision": ["etcdserver: revision of auth store is old", "login required"],
  "permission denied": [
    "etcdserver: permission denied",
    "rejected by state",
    "permission denied",
    "watch denied",
  ],
  "root lacks role": ["etcdserver: root user does not have root role", "no root role"],
  "role exists": ["etcdserver: role name already exists", "role exists"],
  "timed out": ["etcdserver: request timed out"],
};

/** Sentences with variable parts: the server's error, its sentence, and the conditions. */
const COMPOSED = [
  [
    new NoRoomError(9, true, () => false),
    "kvorum: the request does not fit: the store needs 9 free bytes to apply it, and its storage " +
    "is full: database space exceeded",
    "no space",
    "storage full",
    "rejected by state",
  ],
  [limitError("9 watches"), "kvorum: the limit of 9 watches is reached: too many requests", "busy"],
  [
    rangeTooLarge(9),
    "kvorum: the request reads too much data: the limit is 9 bytes; read the range in key order " +
    "with a limit, as entries() does",
    "page too large",
    "read too large",
  ],
  [
    new TooMuchDataError("deletes", 9, "request rejected"),
    "kvorum: the request deletes too much data: the limit is 9 bytes; request rejected",
    "delete too large",
    "rejected by state",
  ],
];

const CASES = [
  ...Object.entries(SENTENCES).map(([reason, row]) => [rpcError(reason), ...row]),
  ...COMPOSED,
];
const CONDITIONS = new Set(CASES.flatMap(([, , ...conditions]) => conditions));

Deno.test("the server sends the sentences that released clients match", () => {
  for (const [error, sentence] of CASES) assertEquals(error.message, sentence);
});

Deno.test("reportsHostCondition() finds exactly its conditions in a released server's sentence", () => {
  for (const [, sentence, ...expected] of CASES) {
    const found = [...CONDITIONS].filter((condition) => reportsHostCondition(sentence, condition));
    assertEquals(new Set(found), new Set(expected), sentence);
  }
  const fromGrpc = "grpc: received message larger than max (3000000 vs. 2097152)";
  assert(reportsHostCondition(fromGrpc, "request too large"));
});
