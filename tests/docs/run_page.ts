/** Runs the examples of one page in order, as a reader who has just started a cluster would. */
import { delimiter } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { Site, WORKER } from "../host/browser/site.ts";
import { freePorts } from "../support/free_ports.ts";
import { KVORUM, LocalCluster } from "../support/local_cluster.ts";
import { ChromiumPage, pageWarnings } from "../support/chromium.ts";
import { until } from "../support/until.ts";
import { type Example, examplesOf, isShown } from "./examples.ts";
import { lacks } from "../support/programs.ts";
import { IS_WINDOWS } from "../support/system.ts";
import { warningsIn } from "../support/warnings.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const LIMIT_MS = 60_000;
/** The client addresses of `kvorum start`. */
const CLUSTER = /(?:127\.0\.0\.1|localhost):23[789]9\b/g;
/** The port that examples serve on. */
const OWN_PORT = /(?<=port: |listen\(|localhost:|127\.0\.0\.1:)8000\b/g;

/** What runs a page's programs. */
export interface Runtime {
  /** The name that a program's first line uses. */
  readonly name: string;
  readonly command: readonly string[];
}

/** Deno with this checkout as the package. Its network access ends at this machine. */
export const DENO: Runtime = {
  name: "Deno",
  command: [
    Deno.execPath(),
    "run",
    "--quiet",
    "--no-lock",
    "--no-prompt",
    `--config=${ROOT}deno.json`,
    ...["read", "write", "env", "run", "sys"].map((kind) => `--allow-${kind}`),
    "--allow-net=127.0.0.1,localhost,0.0.0.0",
  ],
};

/** Whether `runtime` runs the example. Browser programs run once, in Deno's pass. */
function runsIn({ onlyIn }: Example, { name }: Pick<Runtime, "name">): boolean {
  return onlyIn === null || onlyIn.replace("Browser", "Deno").includes(name);
}

/** Whether a command prompts for a password. A pipe cannot reply; see `authentication_test.ts`. */
function prompts({ kind, output }: Example): boolean {
  return kind === "command" && /^Password.*:$/m.test(output);
}

/**
 * Runs `examples` in a new folder below `parent`, where `runtime` finds the package.
 *
 * @returns one message for each example that failed or printed something else than its page shows.
 */
export async function runPage(
  examples: readonly Example[],
  runtime: Runtime,
  parent: string,
): Promise<string[]> {
  const isInteractive = examples.some(prompts);
  const chosen = examples.filter((each) =>
    each.kind === "command" ? !isInteractive : runsIn(each, runtime)
  );
  const needsCluster = chosen.some(({ kind, text }) => kind === "command" || text.match(CLUSTER));
  await using cluster = needsCluster ? new LocalCluster(1, ["--cors", "*"]) : null;
  await cluster?.start();
  const [port] = freePorts(1);
  // Without a cluster, a program that reads the variables reaches nothing instead of port 2379.
  const url = cluster?.members[0].clientUrl ?? `http://127.0.0.1:${port}`;
  const localize = (text: string) =>
    text.replace(CLUSTER, new URL(url).host).replace(OWN_PORT, `${port}`);
  const shell = await Shell.open(await Deno.makeTempDir({ dir: parent }), url);
  const problems: string[] = [];
  const local = chosen.map((each) => ({
    ...each,
    text: localize(each.text),
    output: localize(each.output),
  }));
  for (const { kind, name, text } of local) {
    if (kind === "program") await Deno.writeTextFile(`${shell.directory}/${name}`, text);
  }
  const worker = local.find(({ onlyIn }) => onlyIn === "Browser worker");
  for (const example of local) {
    if (example.onlyIn === "Browser worker") continue;
    if (example.onlyIn === "Browser" && lacks("chromium")) continue;
    const { ok, output } = example.onlyIn === "Browser"
      ? await runInBrowser(example, worker, shell.directory)
      : await shell.run(example, runtime);
    // `…` in a page must not stand for a warning.
    const hidesWarning = warningsIn(output).length > warningsIn(example.output).length;
    if (ok && !hidesWarning && isShown(example.output, output)) continue;
    problems.push(
      `${example.name} ${ok ? "printed something else" : "failed"} in ${runtime.name}\n` +
        (example.kind === "command" ? `$ ${example.text}\n` : "") +
        `--- the page shows\n${example.output}--- actual\n${output}`,
    );
  }
  return problems;
}

/** Runs those of `pages` that have a program for `runtime`, and counts the programs. */
export async function runPages(
  root: string,
  pages: readonly string[],
  runtime: Runtime,
  parent: string,
): Promise<{ count: number; problems: string[] }> {
  const problems: string[] = [];
  let count = 0;
  const waiting = pages.values();
  const work = async () => {
    for (const page of waiting) {
      const examples = examplesOf(root, page);
      const { length } = examples.filter((each) =>
        each.kind === "program" && runsIn(each, runtime)
      );
      count += length;
      if (length > 0) problems.push(...await runPage(examples, runtime, parent));
    }
  };
  await Promise.all([work(), work()]);
  return { count, problems };
}

interface Outcome {
  readonly ok: boolean;
  readonly output: string;
}

/** A terminal session: variables and files stay from one example to the next. */
class Shell {
  readonly directory: string;
  readonly #env: Record<string, string>;

  private constructor(directory: string, url: string) {
    this.directory = directory;
    this.#env = {
      PATH: `${directory}/.bin${delimiter}${Deno.env.get("PATH")}`,
      KVORUM_ENDPOINTS: url,
      ETCDCTL_ENDPOINTS: url,
      // The defaults of 5 s and 2 s can expire on a busy machine.
      KVORUM_COMMAND_TIMEOUT: "30s",
      ETCDCTL_COMMAND_TIMEOUT: "30s",
      ETCDCTL_DIAL_TIMEOUT: "30s",
      NO_COLOR: "1",
    };
  }

  static async open(directory: string, url: string): Promise<Shell> {
    await Deno.mkdir(`${directory}/.bin`);
    const kvorum = KVORUM.slice(0, -1).map((word) => `'${word}'`).join(" ");
    await Deno.writeTextFile(`${directory}/.bin/kvorum`, `#!/bin/sh\nexec ${kvorum} "$@"\n`, {
      mode: 0o755,
    });
    await Deno.writeTextFile(`${directory}/.variables`, "");
    return new Shell(directory, url);
  }

  async run(example: Example, { command }: Runtime): Promise<Outcome> {
    const { kind, name, text, output: shown, isInterrupted } = example;
    // Bun would serve the default export of the file that it is started with.
    const isServed = command[0].endsWith("bun") && text.includes("\nexport default ");
    const args = kind === "command"
      ? []
      : [...command, ...isServed ? ["-e", `import("./${name}")`] : [name]];
    const line = kind === "program"
      ? 'exec "$@"'
      : isInterrupted
      ? `exec ${text}`
      : `${text}\nstatus=$?; export -p >.variables; exit $status`;
    const [file, ...words] = IS_WINDOWS
      ? withoutShell(example, args)
      : ["sh", "-c", `exec 2>&1; . ./.variables; set -a\n${line}`, "example", ...args];
    const child = new Deno.Command(file, {
      args: words,
      cwd: this.directory,
      env: this.#env,
      stdin: "null",
      stdout: "piped",
    }).spawn();
    const stop = new AbortController();
    const limit = setTimeout(() => stop.abort(), LIMIT_MS);
    let output = "";
    let hasShownAll = false;
    const decoder = new TextDecoder();
    const sink = new WritableStream<Uint8Array>({
      write(bytes) {
        output += decoder.decode(bytes, { stream: true });
        hasShownAll = isInterrupted && output.endsWith("\n") && isShown(shown, output);
        if (hasShownAll) stop.abort();
      },
    });
    try {
      await child.stdout.pipeTo(sink, { signal: stop.signal });
    } catch (error) {
      if (!stop.signal.aborted) throw error;
      child.kill("SIGKILL");
      if (!hasShownAll) output += `(still running after ${LIMIT_MS / 1000} s)\n`;
    }
    clearTimeout(limit);
    const { success } = await child.status;
    // A transcript may show an error message; a command that fails silently is a mistake.
    return { ok: success || hasShownAll || kind === "command" && shown !== "", output };
  }
}

/** The command line of a program, or of a plain `kvorum` command, for a system without `sh`. */
function withoutShell({ kind, text }: Example, program: string[]): string[] {
  if (kind === "program") return program;
  if (!/^kvorum [\w /-]+$/.test(text)) throw new Error(`Cannot run without a POSIX shell: ${text}`);
  return [...KVORUM.slice(0, -1), ...text.split(" ").slice(1)];
}

/** Runs a program as a page's script. Every other script that it names is the page's worker. */
async function runInBrowser(
  { name, text, output: shown }: Example,
  worker: Example | undefined,
  directory: string,
): Promise<Outcome> {
  const fileOf = (name: string) => pathToFileURL(`${directory}/${name}`);
  const workers = [...text.matchAll(/"(\/[\w-]+\.js)"/g)]
    .map(([, path]) => [path, worker === undefined ? WORKER : fileOf(worker.name)]);
  const scripts = { ...Object.fromEntries(workers), "/page.js": fileOf(name) };
  await using site = await Site.open(scripts, "<!doctype html><body>");
  await using chromium = await ChromiumPage.open(`${directory}/${name}.profile`, site.url);
  let output = "";
  let ok = true;
  let isDone = false;
  chromium.page.on("console", (message) => {
    if (message.type() === "log") output += `${message.text()}\n`;
  });
  const evaluated = chromium.page.evaluate(`import("/page.js").then(() => {})`).then(
    () => isDone = true,
    (error) => [ok, output] = [false, `${output}${error.message}\n`],
  );
  try {
    await until(() => !ok || (isDone || shown !== "") && isShown(shown, output));
  } catch (error) {
    return { ok: false, output: `${output}${error}\n` };
  }
  const outcome = { ok, output: [output, ...pageWarnings.splice(0)].join("\n") };
  await chromium.page.close();
  await evaluated;
  return outcome;
}
