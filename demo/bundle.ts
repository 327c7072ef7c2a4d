/** Bundles a module of a demo, with its imports, as a script for browsers. */
export async function bundleForBrowser(module: URL): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["bundle", "--quiet", "--minify", "--platform", "browser", module.href],
    cwd: new URL(".", module),
  }).output();
  const decoder = new TextDecoder();
  if (!success) throw new Error(`Cannot bundle ${module}: ${decoder.decode(stderr)}`);
  return decoder.decode(stdout);
}
