/**
 * Monitoring of a server process: the JSON log ({@linkcode Logger}, here), the audit log,
 * Prometheus metrics, and the health model behind `kvorum doctor` (`diagnose.ts`,
 * `health_monitor.ts`).
 */
import type { LogLevel } from "../../flags/log_flags.ts";
import { withoutPasswords } from "../../../base/url_password.ts";

const ORDER: readonly LogLevel[] = ["debug", "info", "warn", "error"];

/** A line's additional fields. The four standard names are reserved. */
export type LogFields =
  & Readonly<Record<string, unknown>>
  & { readonly [K in "level" | "ts" | "caller" | "msg"]?: never };

/** Writes structured lines: one JSON object each, with etcd's key names. */
export interface Logger {
  /** @param caller The source of the line, such as `server/serve`. */
  log(level: LogLevel, caller: string, msg: string, fields?: LogFields): void;
}

/**
 * The limit per minute for one warning or error message: any unauthenticated client can cause some.
 */
const REPEATS_MAX = 30;
const MINUTE_MS = 60_000;

/**
 * Creates a logger that passes whole lines to `write`. It drops lines below `lowest`, and repeated
 * warnings and errors above the limit; the first line of a later minute reports how many.
 */
export function createLogger(
  lowest: LogLevel,
  write: (line: string) => void,
  wallMs: () => number = Date.now,
): Logger {
  const threshold = ORDER.indexOf(lowest);
  const emit: Logger["log"] = (...line) => write(formatLine(wallMs(), ...line));
  const repeatCounts = new Map<string, number>();
  let minute = 0;
  /** Counts a message, and returns whether it exceeds the limit. */
  const isRepeated = (msg: string): boolean => {
    const count = (repeatCounts.get(msg) ?? 0) + 1;
    repeatCounts.set(msg, count);
    return count > REPEATS_MAX;
  };
  return {
    log(level, caller, msg, fields) {
      if (ORDER.indexOf(level) < threshold) return;
      const now = Math.floor(wallMs() / MINUTE_MS);
      if (now !== minute) {
        minute = now;
        for (const [what, count] of repeatCounts) {
          const fields = { what, count: count - REPEATS_MAX };
          if (fields.count > 0) emit("warn", "server/log", "suppressed repeated messages", fields);
        }
        repeatCounts.clear();
      }
      const isRateLimited = level === "warn" || level === "error";
      if (!isRateLimited || !isRepeated(msg)) emit(level, caller, msg, fields);
    },
  };
}

/** One line of the log, with its newline. */
export function formatLine(
  wallMs: number,
  ...[level, caller, msg, fields]: Parameters<Logger["log"]>
): string {
  const ts = new Date(wallMs).toISOString().replace("Z", "000Z");
  const hide = (_name: string, value: unknown) =>
    typeof value === "string" ? withoutPasswords(value) : value;
  return JSON.stringify({ level, ts, caller, msg, ...fields }, hide) + "\n";
}

/**
 * Redirects the console, including the runtime's warnings, to the log until the result is disposed.
 * This keeps every line of the log valid JSON.
 */
export function logConsole(logger: Logger): Disposable {
  const emit = (level: "info" | "warn" | "error") => (...values: unknown[]) =>
    logger.log(level, "server/console", values.map(String).join(" "));
  const { log, info, warn, error } = console;
  Object.assign(console, {
    log: emit("info"),
    info: emit("info"),
    warn: emit("warn"),
    error: emit("error"),
  });
  return { [Symbol.dispose]: () => void Object.assign(console, { log, info, warn, error }) };
}
