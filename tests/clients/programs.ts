/**
 * Load programs that use popular etcd clients, one for each gRPC implementation.
 *
 * In each, four watches and many workers share one connection. Every worker puts, gets and cancels
 * a get (except in Rust; see its source) as fast as it can, until both the duration and the put
 * count are reached. The program then prints a {@linkcode LoadReport}.
 */
import { fileURLToPath } from "node:url";
import { PYTHON } from "../support/programs.ts";

/** The JSON on a program's last output line. */
export interface LoadReport {
  readonly puts: number;
  /** The number of events that each watch received. */
  readonly events: number;
  /** Failed calls and broken connections. */
  readonly failures: readonly string[];
}

/** A command line with its environment. */
export interface CommandLine {
  readonly command: string;
  readonly args: readonly string[];
  readonly env?: Record<string, string>;
  readonly cwd?: string;
}

const HERE = fileURLToPath(new URL(".", import.meta.url));

/** For each language, builds a program in a directory and returns its command line. */
const BUILDS = {
  python: (name: string, directory: string) => buildPython(name, directory),
  go: buildGo,
  java: buildJava,
  rust: buildRust,
};

const GRPCIO_VERSION = "1.86.1";

/** A language that has a load program. */
export type Language = keyof typeof BUILDS;

/** All languages, fastest to build first. */
export const LANGUAGES = Object.keys(BUILDS) as Language[];

/**
 * Installs a Python program's client.
 * @throws {Error} If the installation fails.
 */
export async function buildPython(
  name: string,
  directory: string,
  client = `grpcio==${GRPCIO_VERSION}`,
): Promise<CommandLine> {
  await install(client, directory);
  return { command: PYTHON, args: [`${HERE}python/${name}.py`], env: { PYTHONPATH: directory } };
}

/**
 * Builds a Go program.
 * @throws {Error} If the build fails.
 */
export async function buildGo(name: string, directory: string): Promise<CommandLine> {
  const command = `${directory}/${name}`;
  await run({ command: "go", args: ["build", "-o", command, `./${name}`], cwd: `${HERE}go` });
  return { command, args: [] };
}

async function buildJava(name: string, directory: string): Promise<CommandLine> {
  const list = `${directory}/classpath`;
  await run({
    command: "mvn",
    // `validate` checks the versions of Java and Maven.
    args: ["-q", "-B", "validate", "dependency:build-classpath", `-Dmdep.outputFile=${list}`],
    cwd: `${HERE}java`,
  });
  const classpath = await Deno.readTextFile(list);
  return { command: "java", args: ["-cp", classpath, `${HERE}java/${name}.java`] };
}

async function buildRust(name: string, directory: string): Promise<CommandLine> {
  // The crate compiles etcd's .proto files, and grpcio-tools provides protoc.
  await install(`grpcio-tools==${GRPCIO_VERSION}`, `${directory}/tools`);
  const protoc = `${directory}/protoc`;
  await Deno.writeTextFile(protoc, `#!/bin/sh\nexec ${PYTHON} -m grpc_tools.protoc "$@"\n`, {
    mode: 0o755,
  });
  await run({
    command: "cargo",
    args: ["build", "--quiet", "--release", "--target-dir", `${directory}/target`],
    env: { PROTOC: protoc, PYTHONPATH: `${directory}/tools` },
    cwd: `${HERE}rust`,
  });
  return { command: `${directory}/target/release/${name}`, args: [] };
}

async function install(name: string, directory: string): Promise<void> {
  const args = ["-m", "pip", "install", "--quiet", "--target", directory, name];
  await run({ command: PYTHON, args });
}

/**
 * Runs a command and returns its stdout.
 * @throws {Error} With its stderr, if it fails.
 */
async function run({ command, ...options }: CommandLine): Promise<string> {
  const output = await new Deno.Command(command, {
    ...options,
    args: [...options.args],
    stdin: "null",
  }).output();
  const [stdout, stderr] = [output.stdout, output.stderr].map((b) => new TextDecoder().decode(b));
  if (output.success) return stdout;
  throw new Error(`${command} exited with ${output.code}: ${stderr.trim() || stdout.trim()}`);
}

/** A built load program. */
export class LoadProgram implements AsyncDisposable {
  readonly #line: CommandLine;
  readonly #directory: string;

  private constructor(line: CommandLine, directory: string) {
    this.#line = line;
    this.#directory = directory;
  }

  /**
   * Builds the program.
   * @throws {Error} If a tool is missing or the build fails.
   */
  static async build(language: Language): Promise<LoadProgram> {
    const directory = await Deno.makeTempDir({ prefix: `kvorum-${language}-` });
    try {
      return new LoadProgram(await BUILDS[language]("load", directory), directory);
    } catch (error) {
      await Deno.remove(directory, { recursive: true });
      throw error;
    }
  }

  /** Runs the program against the server at `address`. */
  async run(address: string, seconds: number, puts: number): Promise<LoadReport> {
    const { args, ...line } = this.#line;
    const output = await run({ ...line, args: [...args, address, `${seconds}`, `${puts}`] });
    return JSON.parse(output.trim().split("\n").at(-1) ?? "");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.#directory, { recursive: true });
  }
}
