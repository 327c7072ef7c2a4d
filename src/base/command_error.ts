import { withoutPasswords } from "./url_password.ts";

/**
 * A configuration or usage error. Its one-line message names the cause and is meant for the
 * operator.
 *
 * @example Report an invalid flag
 * ```ts
 * import { CommandError, serve } from "@kvorum/kvorum/server";
 *
 * const stop = new AbortController();
 * try {
 *   await serve(["--no-such-flag"], () => undefined, stop.signal);
 * } catch (error) {
 *   if (!(error instanceof CommandError)) throw error;
 *   console.error(error.message);
 * }
 * ```
 */
export class CommandError extends Error {
  /** The name of the class. */
  override name = "CommandError";

  /** Creates the error. The message may quote a flag's value, so passwords in URLs are hidden. */
  constructor(message: string = "", options?: ErrorOptions) {
    super(withoutPasswords(`${message}`), options);
  }
}

/** Readable texts for operating system errors, by code. */
const ADVICE: Readonly<Record<string, string>> = {
  ENOENT: "no such file or directory",
  EISDIR: "it is a directory, not a file",
  EEXIST: "a file exists where a directory is needed",
  ENOTDIR: "a file exists where a directory is needed",
  EACCES: "permission denied",
  EPERM: "operation not permitted",
  EROFS: "read-only file system",
  ENOSPC: "no space left on device",
  EDQUOT: "disk quota exceeded",
  EMFILE: "too many open files; raise the limit (ulimit -n)",
  EADDRINUSE: "address already in use",
  EADDRNOTAVAIL: "this machine has no such address; use one of its own, or 0.0.0.0 for all",
};

/** Describes an external failure, with advice if there is any. */
export function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return ADVICE["code" in error ? String(error.code) : ""] ?? error.message;
}
