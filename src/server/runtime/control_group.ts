/**
 * The memory limit of this process's Linux control group. The runtimes' own `constrainedMemory`
 * misses some layouts and parent groups, and takes reservations for limits.
 *
 * Ref: Linux Documentation/admin-guide/cgroup-v2.rst and cgroup-v1/memory.rst;
 * proc_pid_mountinfo(5).
 */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import process from "node:process";
import { isSandboxDenial, mayRunPrograms } from "./sandbox.ts";

/** A member in Deno's sandbox cannot read the limit, so its parent passes it in this variable. */
export const MEMORY_LIMIT_VARIABLE = "ETCD__MEMORY_LIMIT";

/**
 * The lowest hard limit on this process's memory, in bytes. Without one it is huge or `Infinity`.
 */
export function controlGroupLimit(): number {
  try {
    return hardLimitIn(readIfPresent);
  } catch (error) {
    if (!isSandboxDenial(error)) throw error;
  }
  try {
    return process.constrainedMemory() || Infinity;
  } catch (error) {
    if (isSandboxDenial(error)) return Infinity;
    throw error;
  }
}

/**
 * The lowest hard limit of the process's group and its ancestors. `memory.high` and version 1's
 * soft limit are left out, because the kernel kills no process for them.
 *
 * @param read Returns a file's text, or "" if there is no such file.
 */
export function hardLimitIn(read: (path: string) => string): number {
  const groups = read("/proc/self/cgroup");
  // Where both versions are mounted, version 1 has the memory controller if it lists it.
  const version1 = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$/m.exec(groups);
  const group = (version1 ?? /^0::(.*)$/m.exec(groups))?.[1];
  if (group === undefined) return Infinity;
  const mountType = version1 ? / - cgroup \S+ \S*\bmemory\b/ : / - cgroup2 /;
  const limits = read("/proc/self/mountinfo").split("\n")
    .filter((mount) => mountType.test(mount))
    .flatMap((mount) => directoriesOf(group, mount))
    .map((directory) =>
      // This statistic includes the ancestors that a container cannot see.
      version1
        ? /^hierarchical_memory_limit (\d+)/m.exec(read(`${directory}/memory.stat`))?.[1] ??
          read(`${directory}/memory.limit_in_bytes`)
        : read(`${directory}/memory.max`)
    );
  return Math.min(...limits.map(Number).filter((bytes) => bytes > 0));
}

/** The directories of a group and its ancestors under a mount, which may show only a subtree. */
function directoriesOf(group: string, mount: string): string[] {
  const [root, mountPoint] = mount.split(" ").slice(3, 5).map((field) =>
    field.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(parseInt(octal, 8)))
  );
  const isBelowRoot = root === "/" || group.startsWith(`${root}/`);
  const names = isBelowRoot ? group.slice(root.length).split("/").filter(Boolean) : [];
  return [mountPoint, ...names.map((_, i) => [mountPoint, ...names.slice(0, i + 1)].join("/"))];
}

function readIfPresent(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if (["ENOENT", "EACCES", "EPERM"].includes(Object(error).code)) return "";
    if (!isSandboxDenial(error) || !mayRunPrograms()) throw error;
    // Deno opens these files only with `--allow-all`. A child process is in the same control group.
    const { stdout } = spawnSync("/bin/cat", [path], { encoding: "utf8" });
    if (typeof stdout !== "string") throw error;
    return stdout;
  }
}
