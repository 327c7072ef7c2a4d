/** The directory that caches installed programs, packages and builds between runs. */
export const CACHE = `${
  Deno.env.get("XDG_CACHE_HOME") ??
    `${Deno.env.get("HOME") ?? Deno.env.get("USERPROFILE") ?? "/tmp"}/.cache`
}/kvorum-tests`;
