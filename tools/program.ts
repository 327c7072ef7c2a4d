/**
 * Argument handling for the tools and benchmarks. A program's header comment is its documentation:
 * `--help` prints it, and a flag that it does not mention is rejected.
 */
import { say } from "./say.ts";

/** The text of a source file's header comment. */
export function headerCommentOf(source: string): string {
  const comment = /^\/\*\*([\s\S]*?)\*\//.exec(source)?.[1] ?? "";
  return comment.replace(/^\s*\* ?/gm, "").trim();
}

/** The message and exit code of a program that stops before running. */
export interface EarlyExit {
  readonly text: string;
  readonly code: number;
}

/** Returns the help text or usage error that `args` call for, or null if the program may run. */
export function earlyExitFor(source: string, args: readonly string[]): EarlyExit | null {
  const head = headerCommentOf(source);
  if (args.some(isHelp)) return { text: head, code: 0 };
  for (const [i, arg] of args.entries()) {
    const [, name, value] = /^(--[a-z-]+)(=)?/.exec(arg) ?? [];
    if (name === undefined) continue;
    const uses = [...head.matchAll(new RegExp(`${name}(?![a-z-])( [^\\s-])?`, "g"))];
    if (uses.length === 0) return { text: `Unknown flag ${name}: see --help`, code: 2 };
    const takesValue = uses.some(([, named]) => named !== undefined);
    if (takesValue && value === undefined && (args[i + 1] ?? "--").startsWith("--")) {
      return { text: `${name} needs a value: see --help`, code: 2 };
    }
  }
  return null;
}

/** Whether an argument requests help. */
export function isHelp(arg: string): boolean {
  return arg === "--help" || arg === "-h";
}

/**
 * Prints the help or a usage error and exits, if `args` call for either.
 * @param url The program's `import.meta.url`.
 */
export function checkArguments(url: string, args: readonly string[] = Deno.args): void {
  const exit = earlyExitFor(Deno.readTextFileSync(new URL(url)), args);
  if (exit === null) return;
  say(exit.text);
  Deno.exit(exit.code);
}

/** The value of `--name VALUE` or `--name=VALUE`, or `value` if the flag is absent. */
export function flag(name: string, value: string): string {
  const at = Deno.args.findIndex((arg) => arg.replace(/=.*/s, "") === `--${name}`);
  if (at < 0) return value;
  const [, own] = /=(.*)/s.exec(Deno.args[at]) ?? [];
  return own ?? Deno.args[at + 1];
}

/** Prints a usage error and exits. */
export function refuse(message: string): never {
  say(message);
  Deno.exit(2);
}

/** Like {@linkcode flag}, but exits unless the value is an integer of at least `min`. */
export function integerFlag(name: string, value: number, min = 1): number {
  const text = flag(name, `${value}`);
  if (/^\d+$/.test(text) && Number(text) >= min) return Number(text);
  return refuse(`--${name} must be an integer of at least ${min}, but is "${text}"`);
}
