// deno-lint-ignore-file explicit-module-boundary-types
/**
 * Starts a Worker whose objects report by logging, so that a test needs no request to see what they
 * do.
 */
import { bundleProgram } from "../../support/bundle_program.ts";
import { Workerd } from "./workerd.ts";

/** Binds each class under its own name. */
export async function startReporting(file: URL, classes: string[], variables = {}) {
  const script = await bundleProgram(file);
  const bindings = Object.fromEntries(classes.map((name) => [name, name]));
  const workerd = await Workerd.start(script, bindings, variables);
  const run = (action: string, object: string, ...input: unknown[]) =>
    workerd.run(action, object, JSON.stringify(input));
  return {
    workerd,
    run,
    /** Calls a method of an object. */
    call: (object: string, ...input: unknown[]) => run("method", object, ...input),
    /** What the objects have reported after some words. */
    reports: (words: string) =>
      [...workerd.log.matchAll(new RegExp(`report: ${words}(?: (.*?))?;`, "g"))].map(([, it]) =>
        it
      ),
    /** What Kvorum or the runtime has logged as a failure. */
    failures: () => workerd.log.match(/kvorum: .*|Uncaught.*/g) ?? [],
  };
}
