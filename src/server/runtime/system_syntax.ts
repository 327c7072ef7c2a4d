/** How users write paths and shell commands on this operating system. */
import { resolve } from "node:path";
import process from "node:process";

const IS_WINDOWS = process.platform === "win32";

/** Resolves the path after a scheme such as `sqlite:`. As in a URL, slashes may precede a drive. */
export function pathAfterScheme(text: string): string {
  const path = text.slice(text.indexOf(":") + 1);
  return resolve(IS_WINDOWS ? path.replace(/^\/+(?=[a-z]:)/i, "") : path);
}

/** The command that sets an environment variable in a POSIX shell, or on Windows in PowerShell. */
export function variableAssignment(name: string, value: string): string {
  // PowerShell also ends a string at a typographic quote.
  if (IS_WINDOWS) return `$env:${name} = '${value.replace(/['\u2018-\u201b]/g, "$&$&")}'`;
  const word = /^[\w/:.,@+-]+$/.test(value) ? value : `'${value.replaceAll("'", "'\\''")}'`;
  return `export ${name}=${word}`;
}
