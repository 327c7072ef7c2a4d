import { RUNTIME, RUNTIME_TITLE } from "./runtime.ts";

/** Why Deno KV is unavailable in this runtime, or null in Deno. */
export const DENO_KV_PROBLEM: string | null = RUNTIME === "deno"
  ? null
  : `Deno KV requires Deno, and this is ${RUNTIME_TITLE}`;

/** Whether this is Deno without `--unstable-kv`, so that a restart with that flag would help. */
export function lacksKvFlag(): boolean {
  return RUNTIME === "deno" && !("openKv" in Deno);
}

/** Opens a Deno KV database. Check {@linkcode DENO_KV_PROBLEM} first. */
export function openDenoKv(location: string): Promise<Deno.Kv> {
  return Deno.openKv(location);
}
