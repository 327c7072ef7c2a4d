/** Finds out whether the runtime's `fetch` uses a proxy, which rarely reaches a member's peers. */

/** The parts of a server runtime's globals that this module reads. */
interface Runtime {
  readonly Deno?: {
    readonly permissions: { querySync(query: object): { readonly state: string } };
  };
  readonly Bun?: object;
  readonly process?: { readonly env: Readonly<Record<string, string | undefined>> };
}

/** The environment variable that sends a request for `url` through a proxy, or null. */
export function proxyVariable(url: string, runtime = globalThis as Runtime): string | null {
  const { Deno: deno, Bun: bun, process } = runtime;
  const read = (variable: string): string => {
    const state = deno?.permissions.querySync({ name: "env", variable }).state ?? "granted";
    return state === "granted" ? process?.env[variable] ?? "" : "";
  };
  // Node.js ignores the variables unless it is told to use them.
  if (!deno && !bun && read("NODE_USE_ENV_PROXY") !== "1") return null;
  const { protocol, hostname } = new URL(url);
  const isExempt = (read("NO_PROXY") || read("no_proxy")).split(",").some((entry) => {
    const domain = entry.trim().toLowerCase().replace(/^\*?\./, "");
    return domain === "*" || hostname === domain || hostname.endsWith(`.${domain}`);
  });
  if (isExempt) return null;
  return [protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY", "ALL_PROXY"]
    .flatMap((variable) => [variable, variable.toLowerCase()])
    .find((variable) => read(variable) !== "") ?? null;
}
