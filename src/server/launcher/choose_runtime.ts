import { execFileSync } from "node:child_process";
import { accessSync, constants, existsSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { delimiter, isAbsolute, join } from "node:path";
import process from "node:process";
import { CommandError } from "../../base/command_error.ts";
import { isAtLeast, RUNTIME, type RuntimeName, VERSIONS_MIN } from "../runtime/runtime.ts";
import { attempt } from "./attempt.ts";

/**
 * The runtime that `KVORUM_RUNTIME` names, or else Deno if that is installed, or else this one.
 * @throws {CommandError} if the named one is unknown or missing
 */
export function chooseRuntime(): { name: RuntimeName; path: string } {
  const name = process.env.KVORUM_RUNTIME;
  const own = { name: RUNTIME, path: process.execPath };
  if (!name) {
    const deno = RUNTIME === "deno" ? null : findDeno();
    return deno === null ? own : { name: "deno", path: deno };
  }
  if (name !== "deno" && name !== "node" && name !== "bun") {
    throw new CommandError(`KVORUM_RUNTIME must be deno, node or bun: it is "${name}"`);
  }
  if (name === RUNTIME) return own;
  const path = name === "deno" ? findDeno() : findOnPath(name);
  if (path !== null) return { name, path };
  const missing = name === "deno"
    ? `neither the npm package deno nor Deno ${VERSIONS_MIN.deno} or later on PATH is installed`
    : `${name} is not on PATH`;
  throw new CommandError(`KVORUM_RUNTIME is ${name}, but ${missing}`);
}

function findOnPath(name: string): string | null {
  const file = process.platform === "win32" ? `${name}.exe` : name;
  const paths = (process.env.PATH ?? "").split(delimiter).filter(isAbsolute)
    .map((folder) => join(folder, file));
  const isProgram = (path: string) => {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  };
  return paths.find((path) => attempt(() => isProgram(path))) ?? null;
}

/**
 * Deno's binary for this platform: an optional dependency of this package, and of the package
 * `deno`.
 */
function findPackagedDeno(): string | null {
  const { platform, arch } = process;
  const name = `@deno/${platform}-${arch}${platform === "linux" ? "-glibc" : ""}`;
  const require = createRequire(import.meta.url);
  // Safety: Bun would download a missing package from the registry.
  const hasPackage = (folder: string) => existsSync(join(folder, name));
  if (RUNTIME === "bun" && !require.resolve.paths(name)?.some(hasPackage)) return null;
  return require.resolve(`${name}/${platform === "win32" ? "deno.exe" : "deno"}`);
}

/** The Deno that npm installed, or else one on PATH that is new enough. */
function findDeno(): string | null {
  for (const path of [attempt(findPackagedDeno), findOnPath("deno")]) {
    if (path === null) continue;
    // This also rules out a binary that cannot run here, such as a glibc build on Alpine.
    const output = attempt(() =>
      execFileSync(path, ["--version"], {
        encoding: "utf8",
        stdio: ["ignore", "pipe", "ignore"],
        timeout: 30_000,
      })
    );
    if (isAtLeast(/^deno (\S+)/.exec(output ?? "")?.[1] ?? "0", VERSIONS_MIN.deno)) return path;
  }
  return null;
}
