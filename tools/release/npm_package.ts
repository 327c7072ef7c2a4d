import { runDeno } from "../run_deno.ts";

/** The fields of `deno.json` that both packages share. */
export interface Identity {
  readonly version: string;
  readonly license: string;
}

/**
 * Runs a program and returns its standard output.
 *
 * @throws {Error} With the program's output, if it fails.
 */
export async function run(
  program: string,
  args: readonly string[],
  options: Deno.CommandOptions = {},
): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command(program, {
    args: [...args],
    stdin: "null",
    ...options,
  }).output();
  const [output, errorOutput] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
  if (!success) throw new Error(`${program} ${args.join(" ")} failed:\n${output}${errorOutput}`);
  return output;
}

/** Runs a Deno subcommand in `root`. */
export async function deno(root: string, ...args: readonly string[]): Promise<string> {
  const { ok, stdout, output } = await runDeno(root, args);
  if (!ok) throw new Error(`deno ${args.join(" ")} failed:\n${output}`);
  return stdout;
}

/** Runs esbuild with an ES2022 target, because WebKit lacks `using`. */
export async function esbuild(directory: string, ...args: readonly string[]): Promise<void> {
  const program = ["run", "-A", "--quiet", "--no-config", "--no-lock", "npm:esbuild@0.28.2"];
  await deno(directory, ...program, ...args, "--target=es2022", "--log-level=error");
}

/** Creates `path`, or deletes everything in it. */
export async function emptyDirectory(path: string): Promise<void> {
  await Deno.mkdir(path, { recursive: true });
  await Deno.remove(path, { recursive: true });
  await Deno.mkdir(path);
}

/** Packs the package in `directory` into `into`, and returns the tarball's path. */
export async function packInto(directory: string, into: string): Promise<string> {
  const output = await run("npm", ["pack", "--json", "--pack-destination", into], {
    cwd: directory,
  });
  const [{ filename }] = Object.values(JSON.parse(output)) as { filename: string }[];
  return `${into}/${filename}`;
}

export async function writeJson(path: string, value: unknown): Promise<void> {
  await Deno.writeTextFile(path, `${JSON.stringify(value, null, 2)}\n`);
}
