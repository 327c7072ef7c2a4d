import { messageOf } from "./error_message.ts";

/**
 * Hides the passwords of the URLs in a message. A URL may lack its scheme, and its password need
 * not be percent-encoded. The bound keeps the search linear in a text that a client has chosen.
 */
export function withoutPasswords(message: string): string {
  return message
    .replace(/((?:^|:\/\/|["\s])(?!npm:|jsr:)[^\s/:@"]*:)(?!\/\/)[^\s"]{0,4096}@/g, "$1***@")
    .replace(/([?&]password=)[^\s&"]*/g, "$1***");
}

/** Replaces an error that quotes a password, as that of `fetch` does for a URL with credentials. */
export function causeWithoutPasswords(cause: unknown): unknown {
  const message = withoutPasswords(messageOf(cause));
  return message === messageOf(cause) ? cause : new TypeError(message);
}
