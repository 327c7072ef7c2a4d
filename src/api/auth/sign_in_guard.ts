/**
 * Serves the tokens of a sign-in. The log never sees a sign-in, so a call runs with its user's
 * login. A stream keeps the sign-in's own login, and so ends when the user signs out.
 */
import type { Backend } from "../../backend/backend.ts";
import { isSignIn } from "../../core/state_machine/auth/sign_outs.ts";
import type { Rpc } from "../../proto/rpc.ts";
import type { CallContext } from "../call_context.ts";
import type { ServedAs } from "../contract.ts";
import { rpcError } from "../errors.ts";

type UnaryMethod = ServedAs<"unary">["serve"];

/** Wraps a call so that it serves a sign-in as its user, and all other callers unchanged. */
export function withSignIns(backend: Backend, rpc: Rpc, serve: UnaryMethod): UnaryMethod {
  const userLoginOf = ({ caller }: CallContext) => {
    const signIn = backend.machine.auth.signInOf(caller);
    if (signIn === null) throw rpcError("invalid auth token");
    return signIn.login;
  };
  const serveAsUser: UnaryMethod = async (request, context, encoded) => {
    const response = await serve(request, { ...context, caller: userLoginOf(context) }, encoded);
    // Safety: a lagging member may learn of the sign-out only while it serves the read.
    if (rpc.effect === "read") userLoginOf(context);
    return response;
  };
  return (request, context, encoded) =>
    (isSignIn(context.caller) ? serveAsUser : serve)(request, context, encoded);
}
