/**
 * Where Kvorum's access control differs from etcd 3.4's, either to follow a newer etcd or by
 * design.
 */
import { base64, FROM_KEY } from "./keys.ts";
import type { KnownDifference } from "./known_differences.ts";
import { call, type Step } from "./sequence.ts";
import type { UserRequest } from "./user_arbitraries.ts";

const DENIED = "etcdserver: permission denied";
/** The errors for an unauthenticated caller. */
const UNKNOWN = /etcdserver: (user name is empty|invalid auth token)/;

const pathOf = (step: Step) => step.kind === "call" ? step.path : "/v3/watch";
const bodyOf = (step: Step) => step.kind === "call" ? step.body : step.messages.join("");

/** A known difference whose example names the callers. */
export interface AccessRule extends Omit<KnownDifference, "example"> {
  /** Requests of which the last shows the difference. Initially only root has permissions. */
  readonly example: readonly UserRequest[];
}

const [A, B] = [base64("a"), base64("b")];

export const NEWER_ACCESS_RULES: readonly AccessRule[] = [
  {
    what:
      "a transaction needs permissions for nested operations, and for a put's lease and prev_kv",
    example: [
      [
        "ann",
        call("/v3/kv/txn", {
          success: [{ request_txn: { success: [{ request_range: { key: A } }] } }],
        }),
      ],
    ],
    why: "etcd 3.4 checks neither nested transactions nor a put's lease and previous value",
    explains: (ours, _, step) =>
      ours.includes(DENIED) && pathOf(step).endsWith("/txn") &&
      (/"request_?txn":/i.test(bodyOf(step)) ||
        /"request_?put":/i.test(bodyOf(step)) && /"(prev_?kv|lease)":/i.test(bodyOf(step))),
    diverges: true,
  },
  {
    what: "lease, cluster and maintenance calls require a login",
    example: [
      ["anonymous", call("/v3/lease/grant", { ID: "7", TTL: 600 })],
    ],
    why: "etcd has since closed `LeaseGrant`, `MemberList` and similar calls to anonymous users",
    explains: (ours, _, step) =>
      UNKNOWN.test(ours) && /\/(lease|cluster|maintenance)\//.test(pathOf(step)),
    diverges: true,
  },
  {
    what: "renewing a lease or listing its keys needs permission for all its keys",
    example: [
      ["root", call("/v3/lease/grant", { ID: "7", TTL: 600 })],
      ["root", call("/v3/kv/put", { key: A, lease: "7" })],
      ["ann", call("/v3/lease/timetolive", { ID: "7", keys: true })],
    ],
    why: "etcd 3.4 checks them only when a lease is revoked or a key is attached",
    explains: (ours, _, step) =>
      ours.includes(DENIED) && /\/(keepalive|timetolive|leases)$/.test(pathOf(step)),
    diverges: true,
  },
  {
    what: "only root may change alarms and compact",
    example: [
      ["ann", call("/v3/maintenance/alarm", { action: "DEACTIVATE", alarm: "NOSPACE" })],
    ],
    why: "etcd 3.4 allows every user",
    explains: (ours, _, step) =>
      ours.includes(DENIED) && /\/(alarm|compaction)$/.test(pathOf(step)),
    diverges: true,
  },
  {
    what: "hash and defragment are denied with the usual code and message",
    example: [
      ["ann", call("/v3/maintenance/hash", {})],
    ],
    why: "etcd 3.4 does not translate its internal error",
    explains: (ours, theirs) =>
      ours.includes(DENIED) && theirs.includes('"auth: permission denied"'),
  },
  {
    what: "an open-ended watch needs read permission for the whole range",
    example: [
      ["root", call("/v3/auth/role/grant", { name: "r1", perm: { key: A } })],
      ["root", call("/v3/auth/user/grant", { user: "ann", role: "r1" })],
      ["ann", call("/v3/watch", { create_request: { key: A, range_end: FROM_KEY } })],
    ],
    why: "etcd 3.4 checks only the first key",
    explains: (ours, _, step) => ours.includes(DENIED) && pathOf(step) === "/v3/watch",
  },
  {
    what: "an invalid token fails the watch request instead of cancelling the watch",
    example: [
      ["root", call("/v3/auth/user/delete", { name: "ann" })],
      ["ann", call("/v3/watch", { create_request: { key: A } })],
    ],
    why: "Kvorum authenticates the caller before it reads the request",
    explains: (ours, theirs, step) =>
      pathOf(step) === "/v3/watch" && ours.startsWith("401 ") &&
      theirs.includes("etcdserver: invalid auth token"),
  },
  {
    what: "an invalid token has its usual code in locks and elections too",
    example: [
      ["root", call("/v3/auth/user/delete", { name: "ann" })],
      ["ann", call("/v3/lock/unlock", { key: A })],
    ],
    why: "etcd 3.4 does not translate its internal error there",
    explains: (ours, theirs, step) =>
      /\/(lock|election)\//.test(pathOf(step)) && ours.startsWith("401 ") &&
      theirs.startsWith("500 ") && theirs.includes("etcdserver: invalid auth token"),
  },
  {
    what: "an empty transaction requires a login like any other",
    example: [
      ["anonymous", call("/v3/kv/txn", {})],
    ],
    why: "etcd 3.4 checks the caller per operation, and there is none",
    explains: (ours, theirs, step) =>
      UNKNOWN.test(ours) && theirs.startsWith("200 ") && pathOf(step).endsWith("/txn"),
  },
  {
    what: "the root role is shown with its full access, whatever was granted to it",
    example: [
      ["root", call("/v3/auth/role/add", { name: "root" })],
      ["root", call("/v3/auth/role/get", { role: "root" })],
    ],
    why: "newer etcd releases do so; 3.4 shows the grants, which have no effect",
    explains: (ours, _, step) =>
      pathOf(step) === "/v3/auth/role/get" && bodyOf(step).includes('"root"') &&
      ours.includes('"perm":[{"permType":"READWRITE","range_end":"AA=="}]'),
  },
  {
    what: "a missing login is reported before an invalid request",
    example: [
      ["anonymous", call("/v3/kv/put", { key: "" })],
    ],
    why: "Kvorum does not validate anonymous requests",
    explains: (ours, theirs) => UNKNOWN.test(ours) && /^4\d\d /.test(theirs),
  },
  {
    what: "an inverted range is authorized by its start key",
    example: [
      ["root", call("/v3/auth/role/grant", { name: "r1", perm: { key: A } })],
      ["root", call("/v3/auth/role/grant", { name: "r1", perm: { key: B } })],
      ["root", call("/v3/auth/user/grant", { user: "ann", role: "r1" })],
      ["ann", call("/v3/kv/range", { key: B, range_end: A })],
    ],
    why: "it contains no keys, and etcd's decision depends on the shape of its interval tree",
    explains: (ours, theirs, step) =>
      (ours.includes(DENIED) || theirs.includes(DENIED)) && hasEmptyRange(bodyOf(step)),
    diverges: true,
  },
];

function hasEmptyRange(body: string): boolean {
  let isFound = false;
  JSON.parse(body, (_, value) => {
    const { key, range_end: end = value?.rangeEnd } = Object(value);
    if (typeof end === "string" && end !== "" && end !== FROM_KEY && atob(end) <= atob(key)) {
      isFound = true;
    }
    return value;
  });
  return isFound;
}
