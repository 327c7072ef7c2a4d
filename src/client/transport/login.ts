import { checkRequest } from "../calls/arguments.ts";
import { KvorumError } from "../errors.ts";
import { AuthenticateRequest } from "../../proto/auth.ts";
import { Done, type Rpc, unary } from "../../proto/rpc.ts";
import { brand } from "../realms.ts";

/** A client's credentials: a user name and password, or a token. */
export interface Credentials {
  /** The user name. Requires `password`. */
  readonly user?: string;
  /** The user's password. */
  readonly password?: string;
  /**
   * A token, or a function that returns one, for example by fetching it from the application's
   * server. The client calls the function at each login, and retries later if it throws.
   */
  readonly token?: string | (() => string | Promise<string>);
}

/** Auth.Authenticate, declared here so that a bundle need not include the whole service. */
export const LOGIN = unary(
  73,
  "/v3/auth/authenticate",
  "never",
  AuthenticateRequest,
  Done,
) as unknown as Rpc;

/** Produces the request of a login. */
export interface Login {
  (): Promise<AuthenticateRequest>;
  /** Returns the error that callers get for a login that has failed for good. */
  denialOf?(error: KvorumError): KvorumError;
}

/**
 * The cluster rejected the result of a token function, such as the text of an error page. Calls
 * fail at once, but the error is retryable: watches and read replicas resume when the function
 * recovers.
 */
export class TokenRejectedError extends KvorumError {
  static {
    brand(this, "TokenRejectedError");
  }
}

/** Ends the streams of a login that was renewed. They can be reopened at once. */
export class LoginRenewedError extends KvorumError {
  static {
    brand(this, "LoginRenewedError");
  }
}

/**
 * Wraps a token function so that overlapping calls share the first token. Why: behind one hung
 * `fetch`, a browser delays each later request to that URL for longer than a login waits.
 *
 * A call that fails rejects only its own caller, because a function may refuse overlapping calls.
 */
export function sharingFirstToken(token: () => string | Promise<string>): () => Promise<string> {
  const waiting = new Set<(token: string) => void>();
  return () =>
    new Promise((resolve, reject) => {
      const share = (result: string) => {
        resolve(result);
        // Another call has ended since this one began, so later ones must not get its result.
        if (!waiting.has(resolve)) return;
        for (const serve of waiting) serve(result);
        waiting.clear();
      };
      waiting.add(resolve);
      new Promise<string>((settle) => settle(token())).then(share, (error) => {
        waiting.clear();
        reject(error);
      });
    });
}

/** Creates the login for credentials, or returns null if they are empty. */
export function loginOf(
  { user: name = "", password = "", token = "" }: Credentials,
): Login | null {
  if (name === "" && token === "") return null;
  /** Whether the last request carried the result of a token function. */
  let isRenewable = false;
  const nextToken = typeof token === "function" ? sharingFirstToken(token) : () => token;
  const login = async () => {
    isRenewable = false;
    const request = { name, password, token: await nextToken() };
    checkRequest(AuthenticateRequest, request);
    isRenewable = typeof token === "function";
    return request;
  };
  const denialOf = (error: KvorumError) =>
    isRenewable && error.code !== "PERMISSION_DENIED"
      ? new TokenRejectedError(error.code, error.message, { retryable: true })
      : error;
  return Object.assign(login, { denialOf });
}
