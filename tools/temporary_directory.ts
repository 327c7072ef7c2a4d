/** Creates a directory that `using` deletes with its contents. */
export function temporaryDirectory(purpose: string): Disposable & { readonly path: string } {
  const path = Deno.makeTempDirSync({ prefix: `kvorum-${purpose}-` });
  return { path, [Symbol.dispose]: () => Deno.removeSync(path, { recursive: true }) };
}
