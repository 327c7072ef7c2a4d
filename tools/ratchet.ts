/** Source files with over 500 lines of code, each with the reason why it is not split. */
export const LONG_FILES: Readonly<Record<string, string>> = {
  "src/net/http2/connection.ts": "What each frame does depends on all that a connection knows.",
};
