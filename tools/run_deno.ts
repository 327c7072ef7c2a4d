/** Runs Deno as a child process, with a timeout. */

/** The result of a child process. */
export interface RunResult {
  readonly ok: boolean;
  readonly stdout: string;
  /** Standard output and standard error together, roughly in order. */
  readonly output: string;
}

/** Options of {@linkcode runDeno}. */
export interface RunOptions {
  /**
   * The child is ended after this time and counts as failed.
   *
   * @default {600_000}
   */
  readonly limitMs?: number;
  /**
   * The path of Deno.
   *
   * @default {the one that runs this program}
   */
  readonly deno?: string;
  /** Further environment variables. */
  readonly env?: Readonly<Record<string, string>>;
}

/** Runs `deno ...args` in `root` without standard input and collects its output. */
export async function runDeno(
  root: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<RunResult> {
  const { limitMs = 600_000, deno = Deno.execPath() } = options;
  const timeout = AbortSignal.timeout(limitMs);
  const child = new Deno.Command(deno, {
    args: [...args],
    cwd: root,
    env: { NO_COLOR: "1", ...options.env },
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
    signal: timeout,
  }).spawn();
  let stdout = "";
  let output = "";
  const read = async (pipe: ReadableStream<Uint8Array<ArrayBuffer>>) => {
    // The timeout also ends the read, because a grandchild may hold the pipe open.
    for await (const text of pipe.pipeThrough(new TextDecoderStream(), { signal: timeout })) {
      output += text;
      if (pipe === child.stdout) stdout += text;
    }
  };
  await Promise.all([read(child.stdout), read(child.stderr)]).catch((error) => {
    if (!timeout.aborted) throw error;
  });
  const { success } = await child.status;
  if (timeout.aborted) output += `\ntimed out after ${limitMs / 1000} s\n`;
  return {
    ok: success && !timeout.aborted,
    stdout,
    output: output.replace(/\nStack backtrace:\n +0: <unknown>\n/g, ""),
  };
}
