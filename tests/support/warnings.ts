// deno-lint-ignore-file no-console -- it captures what is logged
import { forgetWarnings } from "../../src/platform/warnings.ts";

/** Some tests also run in a browser, which has no `node:util`. */
const format = globalThis.process?.getBuiltinModule("node:util").format ??
  ((...values) => values.join(" "));

/**
 * Collects the library's warnings until it is disposed, also those that were logged before.
 * @param methods The methods of the console whose output it collects.
 */
export function captureWarnings(
  methods: readonly ("warn" | "error")[] = ["warn"],
): Disposable & { readonly lines: string[] } {
  const real = Object.fromEntries(methods.map((name) => [name, console[name]]));
  const lines: string[] = [];
  forgetWarnings();
  for (const name of methods) console[name] = (...values) => lines.push(format(...values));
  return {
    lines,
    [Symbol.dispose]() {
      Object.assign(console, real);
      forgetWarnings();
    },
  };
}

/** Throws when it is disposed, if the library has warned meanwhile. */
export function forbidWarnings(): Disposable {
  const warnings = captureWarnings();
  return {
    [Symbol.dispose]() {
      warnings[Symbol.dispose]();
      if (warnings.lines.length > 0) {
        throw new Error(`A false warning: ${warnings.lines.join("\n")}`);
      }
    },
  };
}

/** The lines of a program's output that are warnings of the library or of the command. */
export function warningsIn(output: string): string[] {
  return output.match(/^(kvorum|Warning): .*/gm) ?? [];
}
