/**
 * The one way for a test to declare the outside programs that it runs:
 *
 *     Deno.test("etcdctl reads a key", { ignore: lacks("etcdctl") }, ...);
 *
 * Node, npm, git and basic shell tools need no declaration. `.ci/install` installs the others.
 */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";

/** The Python that `.python-version` names. */
export const PYTHON = `python${
  readFileSync(new URL("../../.python-version", import.meta.url), "utf8").trim()
}`;

/** Each program, with the executables that can provide it. */
export const PROGRAMS = {
  age: ["age"],
  chromium: ["chromium", "chromium-browser", "google-chrome"],
  curl: ["curl"],
  etcd: ["etcd"],
  etcdctl: ["etcdctl"],
  firefox: ["firefox-esr", "firefox"],
  flock: ["flock"],
  go: ["go"],
  haproxy: ["haproxy"],
  initdb: ["initdb"],
  losetup: ["losetup"],
  "mkfs.ext4": ["mkfs.ext4"],
  mount: ["mount"],
  nginx: ["nginx"],
  openssl: ["openssl"],
  pgbouncer: ["pgbouncer"],
  promtool: ["promtool"],
  ps: ["ps"],
  psql: ["psql"],
  python: [PYTHON],
  rsync: ["rsync"],
  script: ["script"],
  setsid: ["setsid"],
  "systemd-analyze": ["systemd-analyze"],
  "systemd-notify": ["systemd-notify"],
  webkit: ["WebKitWebDriver"],
  weed: ["weed"],
  wine: ["wine"],
  xvfb: ["Xvfb"],
} as const;

/** The name of an outside program. */
export type ProgramName = keyof typeof PROGRAMS;

const DEBIAN_POSTGRES = "/usr/lib/postgresql";

/** Whether any of the programs is not installed. Pass the result as a test's `ignore` option. */
export function lacks(...names: ProgramName[]): boolean {
  return names.some((name) => findProgram(name) === undefined);
}

/** The path of a program that the test has declared with {@linkcode lacks}. */
export function programPath(name: ProgramName): string {
  const path = findProgram(name);
  if (path === undefined) {
    throw new Error(`Cannot find ${name} on PATH: give the test { ignore: lacks("${name}") }`);
  }
  return path;
}

function findProgram(name: ProgramName): string | undefined {
  const path = findExecutable(PROGRAMS[name], (Deno.env.get("PATH") ?? "").split(delimiter));
  if (name !== "initdb") return path;
  // Debian puts PostgreSQL's client on PATH and its server in a versioned folder.
  if (lacks("psql") || !existsSync(DEBIAN_POSTGRES)) return path;
  const versions = readdirSync(DEBIAN_POSTGRES).sort((a, b) => Number(b) - Number(a));
  const folders = versions.map((version) => join(DEBIAN_POSTGRES, version, "bin"));
  return findExecutable(PROGRAMS.initdb, [...folders, dirname(path ?? "")]);
}

function findExecutable(names: readonly string[], folders: readonly string[]): string | undefined {
  const candidates = names.flatMap((name) => folders.map((folder) => join(folder, name)));
  return candidates.find((path) => existsSync(path) && statSync(path).isFile());
}
