/** The content type of an error response. */
export const TEXT = "text/plain; charset=utf-8";

/** The error for any other HTTP method. */
export const NOT_POST = "KV Connect requires the POST method";

/** The error for a write that may or may not have been applied. */
export const OUTCOME_UNKNOWN =
  "The outcome of the write is unknown, and it may still take effect after a read. " +
  "Writes with checks are safe to retry.";

/** An error response. Deno shows its text to the program's author. */
export function errorResponse(status: number, text: string): Response {
  return new Response(text, { status, headers: { "content-type": TEXT } });
}
