/**
 * The size of a repeated test: `long` in the soak tier, and otherwise `short`. CI runs a file
 * that starts programs only in its long form, so that form must cover the short one.
 */
export function scaled<T>(short: T, long: T): T {
  return Deno.env.has("KVORUM_SOAK") ? long : short;
}
