/**
 * Whether this is `deno task test` without arguments. Any other run uses the full sizes, also on
 * other runtimes, whose stand-in for `Deno` has no `env`.
 */
export const IS_QUICK: boolean = Deno.env?.get("KVORUM_QUICK") === "1";

/**
 * The size of a costly unit test. Unlike `scaled`, it does not add the file to the soak tier,
 * because CI runs the file at full size in the tier `sized`.
 */
export function sized<T>(quick: T, full: T): T {
  return IS_QUICK ? quick : full;
}

/** Defines a test that proves nothing at a smaller size. The quick run leaves it out. */
export function fullSizeTest(name: string, run: () => void | Promise<void>): void {
  if (!IS_QUICK) Deno.test(name, run);
}
