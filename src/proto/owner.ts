/**
 * Calls that run several steps of a recipe inside a store's only instance, where a step costs no
 * request. Only the binding of a Durable Object serves them.
 */
import { PutRequest, PutResponse } from "./kv.ts";
import { service, unary } from "./rpc.ts";
import { bool, bytes, defineMessage, int64, message, type MessageOf } from "./schema.ts";

/** A put that also revokes the lease of the expiring put that it replaces. */
export const ReplaceRequest = /* @__PURE__ */ defineMessage(() => ({
  put: message(1, () => PutRequest),
  /** The key without the prefixes of namespaces. The ID of such a lease is derived from it. */
  name: bytes(2),
}));
export type ReplaceRequest = MessageOf<typeof ReplaceRequest>;

/** Counts a call against a rate limit. */
export const ChargeRequest = /* @__PURE__ */ defineMessage(() => ({
  key: bytes(1),
  count: int64(2),
  windowMs: int64(3),
  cost: int64(4),
  peek: bool(5),
}));
export type ChargeRequest = MessageOf<typeof ChargeRequest>;

/** The response to {@linkcode ChargeRequest}. */
export const ChargeResponse = /* @__PURE__ */ defineMessage(() => ({
  /** If false, nothing was counted, and the client must decide with ordinary calls. */
  isDecided: bool(1),
  isAllowed: bool(2),
  /** The total cost of the window's allowed calls. */
  used: int64(3),
  /** The time left of the window; zero if there is none. */
  leftMs: int64(4),
}));
export type ChargeResponse = MessageOf<typeof ChargeResponse>;

const describePuts = () => ({
  Replace: unary(200, "replace", "identified", ReplaceRequest, PutResponse),
});

/** The part of {@linkcode OWNER} that every client needs. */
export const OWNER_PUTS = /* @__PURE__ */ service("kvorum.Owner", "", describePuts);

/** The calls. An object of release 0.4 responds to them with `UNIMPLEMENTED`. */
export const OWNER = /* @__PURE__ */ service("kvorum.Owner", "", () => ({
  ...describePuts(),
  Charge: unary(201, "charge", "identified", ChargeRequest, ChargeResponse),
}));
