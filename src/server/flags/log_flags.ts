import { CommandError } from "../../base/command_error.ts";
import { type FlagValues, partsOf } from "./flags.ts";
import { ETCD, type ServeFlag } from "./serve_flag.ts";

/** The log levels, least severe first. */
const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;

/** One of {@linkcode LOG_LEVELS}. */
export type LogLevel = typeof LOG_LEVELS[number];

/** The flags of the log. */
export const LOG_FLAGS: readonly ServeFlag[] = [
  ETCD.text("log-level", "Minimum log level: debug, info, warn or error.", "info"),
  ETCD.with({ needs: (list) => ({ write: logFiles(list) }) }).text(
    "log-outputs",
    "Comma-separated log targets: stderr, stdout or files.",
    "default",
  ),
  ETCD.boolean("debug", "Same as --log-level debug."),
];

/** The other levels of zap, which is etcd's logger. */
const OTHER_LEVELS = new Map<string, LogLevel>([
  ["warning", "warn"],
  ["dpanic", "error"],
  ["panic", "error"],
  ["fatal", "error"],
]);

/** @throws {CommandError} for an unknown level */
export function parseLogLevel(flags: FlagValues): LogLevel {
  const level = OTHER_LEVELS.get(flags.get("log-level").trim().toLowerCase()) ??
    flags.oneOf("log-level", LOG_LEVELS);
  return flags.boolean("debug") ? "debug" : level;
}

/**
 * `stderr`, `stdout` or file paths, each once.
 * @throws {CommandError} if the flag is empty
 */
export function parseLogOutputs(flags: FlagValues): string[] {
  const outputs = partsOf(flags.get("log-outputs"));
  if (outputs.length === 0) {
    throw new CommandError('--log-outputs is empty: use "stderr", "stdout" or a file');
  }
  return [...new Set(outputs.map(logTarget))];
}

function logFiles(list: string): string[] {
  return partsOf(list).map(logTarget).filter((target) => !/^std(out|err)$/.test(target));
}

/**
 * Deno does not open the standard streams by path, and systemd's journal collects standard error.
 */
function logTarget(output: string): string {
  const path = output.replace(/^file:\/\/(localhost)?(?=\/)/, "");
  if (/^\/(dev\/stdout|(dev|proc\/self)\/fd\/1)$/.test(path)) return "stdout";
  const isStderr = /^(default|systemd\/journal|\/dev\/stderr|\/(dev|proc\/self)\/fd\/2)$/.test(
    path,
  );
  return isStderr ? "stderr" : path;
}
