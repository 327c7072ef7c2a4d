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
   * @default {180_000}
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
  const { limitMs = 180_000, deno = Deno.execPath() } = options;
  const child = new Deno.Command(deno, {
    args: [...args],
    cwd: root,
    env: { NO_COLOR: "1", ...options.env },
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const readers = [child.stdout.getReader(), child.stderr.getReader()];
  const stdout: string[] = [];
  const output: string[] = [];
  let late = false;
  const limit = setTimeout(() => {
    late = true;
    child.kill("SIGTERM");
    // Why: a grandchild may hold the pipes open for as long as it lives.
    for (const reader of readers) reader.cancel();
  }, limitMs);
  const [status] = await Promise.all([
    child.status,
    gather(readers[0], (text) => {
      stdout.push(text);
      output.push(text);
    }),
    gather(readers[1], (text) => output.push(text)),
  ]);
  clearTimeout(limit);
  if (late) output.push(`\ntimed out after ${limitMs / 1000} s\n`);
  return {
    ok: status.success && !late,
    stdout: stdout.join(""),
    output: output.join("").replace(/\nStack backtrace:\n +0: <unknown>\n/g, ""),
  };
}

async function gather(
  reader: ReadableStreamDefaultReader<Uint8Array>,
  keep: (text: string) => void,
): Promise<void> {
  const decoder = new TextDecoder();
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    keep(decoder.decode(value, { stream: true }));
  }
}
