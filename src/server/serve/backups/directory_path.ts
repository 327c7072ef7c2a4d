import { CommandError } from "../../../base/command_error.ts";

/** Each mistake that would make a destination a local folder with a strange name. */
const MISTAKES: readonly (readonly [pattern: RegExp, cause: string])[] = [
  [/^["'`‘“]|["'`’”]$/, "has quotes, which an env file keeps: remove them"],
  [/^\s|\s$/, "begins or ends with white space: remove that"],
  [/^~/, "begins with a tilde, which only a shell expands: write the whole path"],
  [/^(\$[\w{(]|%\w+%)/, "begins with a variable that was not expanded: write its value"],
  [/^undefined(?:[/\\]|$)/, 'begins with "undefined", as from an unset variable: set that'],
  // A single letter is the drive of a Windows path.
  [/^[^/\\]{2,}:/, "resembles a URL or a path on another machine: use a bucket, or a mounted disk"],
];

/**
 * Safety: backups in such a folder would look healthy, and be lost with the machine.
 * @throws {CommandError} if a path only resembles a directory
 */
export function checkDirectoryPath(path: string): void {
  const [, cause] = MISTAKES.find(([pattern]) => pattern.test(path)) ?? [];
  if (cause === undefined) return;
  throw new CommandError(`The destination of backups ${cause}`);
}
