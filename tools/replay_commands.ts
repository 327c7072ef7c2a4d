/** Turns the failures of a `deno test` process into commands that run them again. */
import type { Job } from "./test_jobs.ts";

/** A line of Deno's list of failures: the test, any steps, and the file that defines it. */
const FAILURE = /^(.+?)(?: \.\.\. .*)? => (.+):\d+:\d+$/gm;

/** One shell command per failed test of a job, or one for the whole job if it ended early. */
export function replayCommands({ files, env, command }: Job, output: string): string[] {
  if (command !== undefined) return [command.join(" ")];
  const seed = Deno.env.get("KVORUM_SEED");
  const variables = Object.entries({ ...env, ...seed !== undefined && { KVORUM_SEED: seed } });
  const task = [...variables.map((pair) => pair.join("=")), "deno task test"].join(" ");
  const folders = new Set(files.map((file) => file.split("/", 2).join("/")));
  const whole = files.length === 1 ? files[0] : [...folders].join(" ");
  const commands = [...output.matchAll(FAILURE)].map(([, test, location]) => {
    // A shared suite defines its tests outside the file that runs them.
    const path = files.find((file) => location.endsWith(file)) ?? whole;
    return `${task} ${path} --filter='${test.replaceAll("'", "'\\''")}'`;
  });
  return commands.length > 0 ? [...new Set(commands)] : [`${task} ${whole}`];
}
