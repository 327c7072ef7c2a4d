/** Source files over 500 lines, each with the reason why it is not split. */
export const LONG_FILES: Readonly<Record<string, string>> = {
  "src/backend/member/member.ts": "It is a facade, whose short methods delegate to its components.",
  "src/net/http2/connection.ts": "What each frame does depends on all that a connection knows.",
};

/**
 * Size limits, in bytes, of the scripts that a page loads at start: bundled, minified and gzipped.
 * Raise a limit for a feature or for clearer code.
 */
export const BYTES_OF_SCRIPTS: Readonly<Record<string, number>> = {
  "src/client/mod.ts": 92_500,
  "src/host/browser/worker.ts": 70_000,
};
