import type { AuthenticateRequest } from "../../proto/auth.ts";
import { errorFromStatus, isAuthDisabled } from "../errors.ts";
import type { Connection } from "./connection.ts";
import { LOGIN } from "./login.ts";
import { PendingCall } from "./pending_call.ts";
import { isDenial } from "./retry_policy.ts";
import type { TokenSource } from "./token_source.ts";

/**
 * Logs in on a connection that the client does not use yet, with the token of its own login. A move
 * thus needs the token function only if the server refuses that token. If the connection ends
 * first, the promise stays pending.
 *
 * @returns the accepted token, or "" for a password
 */
export async function logInAhead(
  connection: Connection,
  login: TokenSource,
  callId: number,
): Promise<string> {
  const shared = await login.latest();
  try {
    return await send(connection, shared, callId);
  } catch (error) {
    if (!isDenial(error) || !login.mayRenew(shared.token)) throw error;
    return await send(connection, await login.preview(), callId);
  }
}

async function send(
  connection: Connection,
  request: AuthenticateRequest,
  callId: number,
): Promise<string> {
  await new Promise((resolve, reject) => {
    const call = new PendingCall(callId, LOGIN, request, Infinity, resolve, reject);
    connection.listener.onItem = (item) => {
      if (item.type === "response") call.receive(item.body);
      else if (item.type === "error") reject(errorFromStatus(item.code, item.message));
    };
    call.write(connection.writer, 0);
    connection.wrote();
  }).catch((error) => {
    if (!isAuthDisabled(error)) throw error;
  });
  return request.token;
}
