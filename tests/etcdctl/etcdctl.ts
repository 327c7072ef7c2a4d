/** Runs one etcdctl command and captures its output. */
import { programPath } from "../support/programs.ts";

const env = { ETCDCTL_API: "3" };
/** By default a login has 2 s and a request 5 s. A command's own flags override these. */
const TIMEOUTS = ["--dial-timeout=60s", "--command-timeout=60s"];

/** A command to run. */
export interface Command {
  readonly args: readonly string[];
  /** Its standard input. */
  readonly stdin?: string;
  /** Kills a long-running command after this many lines of output. */
  readonly lines?: number;
}

/** A command's output and exit code. The code is null if it was killed. */
export interface Result {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a command against the servers at `endpoints`. */
export async function etcdctl(endpoints: string, command: Command): Promise<Result> {
  const { args, stdin = "", lines } = command;
  const child = new Deno.Command(programPath("etcdctl"), {
    args: [`--endpoints=${endpoints}`, ...TIMEOUTS, ...args],
    env,
    stdin: "piped",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const writer = child.stdin.getWriter();
  await writer.write(new TextEncoder().encode(stdin));
  // Interactive commands exit at the end of their input, so it stays open for long-running ones.
  if (lines === undefined) await writer.close();
  const stderr = new Response(child.stderr).text();
  let stdout = "";
  for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
    stdout += text;
    if (lines === undefined || stdout.split("\n").length <= lines) continue;
    child.kill("SIGKILL");
    break;
  }
  const { code, signal } = await child.status;
  if (lines !== undefined) await writer.close().catch(() => "it has ended");
  return { code: signal === null ? code : null, stdout, stderr: await stderr };
}
