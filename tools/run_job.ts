/** Runs one job in a process of its own. */
import { constants, getPriority, setPriority } from "node:os";
import { pathToFileURL } from "node:url";
import { takeChildrenCpuSeconds } from "./children_cpu.ts";
import { isFile } from "./source_files.ts";
import { type Tally, tallyOf, tallyOfCommand } from "./tally.ts";
import type { Job } from "./test_jobs.ts";

/** Modules that load before every test file. */
const PRELOADS = [
  "tests/support/seed.ts",
  "tests/support/time_limit.ts",
  "tests/support/no_aws.ts",
];

/** How long to read on after `deno test` exits. A server that a test leaked may hold the pipe. */
const DRAIN_MS = 5_000;

/** The time limit of a test in the background, which may get only a tenth of a core. */
const BACKGROUND_ENV = { KVORUM_TEST_SECONDS: "3600" };

/** The directory of the modules that `writeEntry` has written. */
let entries: string | undefined;

/** One finished job. */
export interface Run extends Tally {
  readonly job: Job;
  readonly output: string;
  readonly seconds: number;
  readonly cpuSeconds: number | null;
}

/** The variables that keep a proxy from receiving the tests' requests to their own servers. */
function withoutLoopbackProxy(): Record<string, string> {
  const own = Deno.env.get("no_proxy") ?? Deno.env.get("NO_PROXY") ?? "";
  const hasProxy = Object.keys(Deno.env.toObject()).some((name) =>
    /^(https?|all)_proxy$/i.test(name)
  );
  if (!hasProxy || own === "*") return {};
  const hosts = [own, "localhost", "127.0.0.1", "::1"].filter((host) => host !== "").join();
  return { NO_PROXY: hosts, no_proxy: hosts };
}

function testCommand({ files, flags }: Job): string[] {
  const frozen = Deno.env.has("CI") ? ["--frozen"] : [];
  const preloads = PRELOADS.filter((file) => isFile(".", file)).map((file) => `--preload=${file}`);
  const common = ["-A", "--unstable-kv", "--no-check", ...preloads, ...frozen];
  return ["deno", "test", ...common, ...files, ...flags];
}

/** Runs a job to its end. SIGTERM ends the job instead of this process. */
export async function runJob(
  job: Job,
  onOutput: (text: string) => void,
  isBackground = false,
): Promise<Run> {
  const { command, env } = job;
  const startMs = performance.now();
  const [program, ...args] = command ?? testCommand(job);
  const child = new Deno.Command(program === "deno" ? Deno.execPath() : program, {
    args,
    env: { NO_COLOR: "1", ...withoutLoopbackProxy(), ...isBackground && BACKGROUND_ENV, ...env },
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  if (isBackground) {
    setPriority(child.pid, Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
  }
  // The child would outlive this process.
  const end = () => child.kill("SIGTERM");
  Deno.addSignalListener("SIGTERM", end);
  const readers = [child.stdout, child.stderr]
    .map((stream) => stream.pipeThrough(new TextDecoderStream()).getReader());
  const reading = readers.map(async (reader) => {
    let text = "";
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      text += next.value;
      onOutput(next.value);
    }
    return text;
  });
  const { success } = await child.status;
  const cpuSeconds = takeChildrenCpuSeconds();
  Deno.removeSignalListener("SIGTERM", end);
  const drain = setTimeout(() => readers.forEach((reader) => reader.cancel()), DRAIN_MS);
  const output = (await Promise.all(reading)).join("");
  clearTimeout(drain);
  const seconds = (performance.now() - startMs) / 1000;
  const tally = (command === undefined ? tallyOf : tallyOfCommand)(output, success);
  return { job, output, seconds, cpuSeconds, ...tally };
}

/**
 * Writes a module that imports `files`, and returns its path. Deno gives each file that it is
 * passed an isolate of its own, and loading the product into each takes longer than most tests.
 */
export function writeEntry(name: string, files: readonly string[]): string {
  if (entries === undefined) {
    entries = Deno.makeTempDirSync({ prefix: "kvorum-tests-" });
    addEventListener("unload", () => Deno.removeSync(entries!, { recursive: true }));
  }
  const path = `${entries}/${name.replaceAll(/\W/g, "_")}.js`;
  const imports = files.map((file) => `import ${JSON.stringify(pathToFileURL(file).href)};\n`);
  Deno.writeTextFileSync(path, imports.join(""));
  return path;
}
