import { errorFromStatus, isAuthDisabled } from "../errors.ts";
import type { Connection } from "./connection.ts";
import { LOGIN } from "./login.ts";
import { PendingCall } from "./pending_call.ts";
import type { TokenSource } from "./token_source.ts";

/**
 * Logs in on a connection that the client does not use yet. If that connection ends first, the
 * promise stays pending.
 *
 * @returns the accepted token, or "" for a password
 */
export async function logInAhead(
  connection: Connection,
  login: TokenSource,
  callId: number,
): Promise<string> {
  const request = await login.preview();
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
