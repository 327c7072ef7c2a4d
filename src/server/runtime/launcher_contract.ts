/** What the npm launcher and the program that it starts must agree on. */
import process from "node:process";

/**
 * The launcher's process ID, if it runs the program as its child. The program stops when that
 * process is gone, because SIGKILL cannot be forwarded.
 */
export const LAUNCHER_VARIABLE = "KVORUM_LAUNCHER_PID";
/** The name of a variable that the launcher has added for the runtime. */
export const ADDED_VARIABLE = "KVORUM_LAUNCHER_ADDED";

/** The arguments of `deno` that run the command outside a member's sandbox. */
export const DENO_RUN: readonly string[] = [
  "run",
  "--quiet",
  "--no-prompt",
  ...["net", "read", "write", "run", "env", "sys"].map((kind) => `--allow-${kind}`),
];

/** Each runtime's arguments before the packaged script. */
export const RUNTIME_FLAGS = {
  deno: [...DENO_RUN, "--no-config", "--no-lock", "--unstable-kv"],
  node: ["--initial-old-space-size=256"],
  bun: ["--no-env-file"],
} as const;

/**
 * Ignores the signals that a Go program such as etcd ignores. Log rotation scripts send the first
 * two. Safety: on SIGUSR1 Node.js would open a debugger port, through which any local user can run
 * code in the server.
 *
 * SIGPROF and SIGPWR are left to the runtimes, whose profilers and garbage collectors use them.
 * Ref: Go runtime/sigtab_linux_generic.go.
 */
export function ignoreSignals(): void {
  if (process.platform === "win32") return;
  const names = [
    "SIGUSR1",
    "SIGUSR2",
    "SIGALRM",
    "SIGVTALRM",
    "SIGXCPU",
    "SIGXFSZ",
    "SIGIO",
  ] as const;
  for (const name of names) process.on(name, () => {});
}
