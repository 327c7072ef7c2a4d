/**
 * Describes the calls of the API. Each is declared once, beside its messages; the client and every
 * protocol work from that declaration.
 */
import { HEADER, type ResponseHeader } from "./header.ts";
import { MessageSchema } from "./schema.ts";

/**
 * The message pattern of a call: one request and one response (`unary`); one request and many
 * responses (`serverStream`); a stream with one response per request (`unaryStream`); or
 * independent streams in both directions (`bidiStream`).
 */
export type RpcShape = "unary" | "serverStream" | "unaryStream" | "bidiStream";

/**
 * Whether a call with an unknown outcome may be retried: always, because a late copy is
 * harmless; only with a request identity, which deduplicates it; or never.
 */
type RpcRetry = "always" | "identified" | "never";

/** The operations of a transaction that may write: see `ExtendedOp` in `keys.ts`. */
type WriteOperation = `request${
  | "Put"
  | "ExpiringPut"
  | "Increment"
  | "Touch"
  | "DeleteRange"
  | "Txn"
}`;

/** What wrappers, hosts and transports must know about a call. They keep no lists of calls. */
export interface RpcFacts<Q = never> {
  readonly retry: RpcRetry;
  /**
   * What the call does:
   * - "read" reads keys, leases or databases, and "watch" waits for their changes;
   * - "write" may change keys, and "lease" grants or renews a lease;
   * - "status" reads, and "admin" changes, anything else, such as users, members or history.
   */
  readonly effect: "read" | "watch" | "write" | "lease" | "status" | "admin";
  /**
   * The keys in its messages, which have them in the fields `key`, `rangeEnd`, `keys` and
   * `namespace`:
   * - "relative" keys get a namespace's prefix, and "absolute" ones do not;
   * - "database" keys lie outside the key space, so a namespace refuses the call;
   * - "all" names none, but covers every key or lease; "none" names none.
   */
  readonly keys: "relative" | "absolute" | "database" | "all" | "none";
  /** Whether the request's key is a prefix. In a namespace, it may then be empty. */
  readonly isPrefix?: boolean;
  /**
   * The operation of a transaction that has the same request and result as this write. Without it
   * the written keys are unknown: a read replica assumes any key, and a leasing client refuses
   * relative ones.
   */
  readonly operation?: WriteOperation;
  /** Whether it may block indefinitely on other clients, as a lock does. */
  readonly waits?: boolean;
  /** Whether a request of an "identified" call changes nothing, and so needs no identity. */
  onlyReads?(request: Q): boolean;
}

/** The facts that most calls share. */
export const KEY_READ: RpcFacts = { retry: "always", effect: "read", keys: "relative" };
export const KEY_WATCH: RpcFacts = { retry: "always", effect: "watch", keys: "relative" };
export const KEY_WRITE: RpcFacts = { retry: "identified", effect: "write", keys: "relative" };
export const ABSOLUTE_WRITE: RpcFacts = { retry: "identified", effect: "write", keys: "absolute" };
export const STATUS: RpcFacts = { retry: "always", effect: "status", keys: "none" };
export const ADMIN: RpcFacts = { retry: "identified", effect: "admin", keys: "none" };
export const ADMIN_ONCE: RpcFacts = { retry: "never", effect: "admin", keys: "none" };

/** The facts of a write that equals an operation of a transaction. */
export function writeOf(operation: WriteOperation): RpcFacts {
  return { ...KEY_WRITE, operation };
}

/** Safety: true also for a call without facts, which another copy of the library may make. */
export function hasRelativeKeys({ keys }: RpcFacts): boolean {
  return keys !== "none" && keys !== "all" && keys !== "absolute" && keys !== "database";
}

/** The declaration of a call. */
export interface Rpc<
  Q extends object = object,
  A extends object = object,
  S extends RpcShape = RpcShape,
> extends RpcFacts<Q> {
  /** Its full name in gRPC. A method of the same name serves it (`src/api/contract.ts`). */
  readonly name: string;
  readonly shape: S;
  /** Its number in the WebSocket protocol, which is never reused. */
  readonly number: number;
  /** Its path in the JSON gateway. */
  readonly path: string;
  readonly request: MessageSchema<Q>;
  readonly response: MessageSchema<A>;
}

/**
 * Creates the function that declares calls of one shape. `service` completes their names and paths.
 */
function describe<S extends RpcShape>(shape: S) {
  return <Q extends object, A extends object>(
    number: number,
    path: string,
    request: MessageSchema<Q>,
    response: MessageSchema<A>,
    facts: RpcFacts<NoInfer<Q>>,
  ): Rpc<Q, A, S> => ({ name: "", shape, number, path, request, response, ...facts });
}
export const unary = /* @__PURE__ */ describe("unary");
export const serverStream = /* @__PURE__ */ describe("serverStream");
export const unaryStream = /* @__PURE__ */ describe("unaryStream");
export const bidiStream = /* @__PURE__ */ describe("bidiStream");

/**
 * Declares a service, and returns its calls by name.
 *
 * @param name The service's full name in gRPC.
 * @param path The prefix of its paths in the JSON gateway.
 * @param describeCalls A function, so that bundlers can drop an unused service.
 */
export function service<P extends object>(name: string, path: string, describeCalls: () => P): P {
  const calls = describeCalls();
  for (const [key, rpc] of Object.entries(calls)) {
    rpc.name = `/${name}/${key}`;
    rpc.path = `${path}/${rpc.path}`;
  }
  return calls;
}

/** A request without fields. */
export type Empty = Record<never, never>;
export const Empty: MessageSchema<Empty> = /* @__PURE__ */ new MessageSchema<Empty>(() => ({}));

/** A response with only a header. */
export interface Done {
  header?: ResponseHeader;
}
export const Done: MessageSchema<Done> = /* @__PURE__ */ new MessageSchema<Done>(() => ({
  header: HEADER,
}));
