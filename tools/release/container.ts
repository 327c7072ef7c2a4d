/** Checks the Containerfiles of a release without a container engine. */
import { OPEN_ARGUMENTS } from "../../src/server/container.ts";
import { freePortBlock } from "../../tests/support/free_ports.ts";
import { node } from "../../tests/runtimes/runtimes.ts";
import { temporaryDirectory } from "../temporary_directory.ts";
import { fetchWhenReady } from "./fetch_when_ready.ts";
import { run } from "./npm_package.ts";

/** One instruction of a Containerfile. */
interface Instruction {
  readonly name: string;
  readonly text: string;
}

function instructionsOf(file: string): Instruction[] {
  const lines = file.replace(/^#.*\n/gm, "").replaceAll("\\\n", "").split("\n").filter(Boolean);
  return lines.map((line) => {
    const [, name, text] = /^([A-Z]+) +(.*)$/.exec(line)!;
    return { name, text };
  });
}

/** Extra CA certificates, for networks with their own CA. */
const CERTIFICATES = Deno.env.get("NODE_EXTRA_CA_CERTS");

/** One build stage, as a chroot that starts from a minimal Debian. */
class Stage {
  readonly root: string;
  readonly #variables: string[] = [];
  #user = "root";
  #directory = "/";

  constructor(root: string) {
    this.root = root;
  }

  /** Wraps a command to run in the chroot with the current user, directory and environment. */
  command(...args: readonly string[]): string[] {
    const enter = `mount -t proc proc "$0/proc" && mount --rbind /dev "$0/dev" && exec chroot "$@"`;
    const shell = ["/bin/sh", "-c", `cd ${this.#directory} && exec "$@"`, "sh"];
    const variables = [
      "env",
      "--ignore-environment",
      "PATH=/usr/local/bin:/usr/sbin:/usr/bin",
      ...this.#variables,
    ];
    const inside = [`--userspec=${this.#user}`, this.root, ...variables, ...shell, ...args];
    return ["unshare", "--mount", "sh", "-c", enter, this.root, ...inside];
  }

  async do({ name, text }: Instruction, context: string, stages: ReadonlyMap<string, Stage>) {
    switch (name) {
      case "RUN": {
        const trusted = CERTIFICATES === undefined
          ? ""
          : "export NODE_EXTRA_CA_CERTS=/trusted.crt; ";
        const [program, ...args] = this.command("/bin/sh", "-ec", trusted + text);
        return void await run(program, args);
      }
      case "COPY": {
        const [, from, source, target] = /^(?:--from=(\S+) )?(\S+) (\S+)$/.exec(text)!;
        const origin = from === undefined ? `${context}/` : stages.get(from)!.root;
        return void await run("sh", ["-ec", `cp -r ${origin}${source} ${this.root}${target}`]);
      }
      case "ENV":
        return void this.#variables.push(text);
      case "USER":
        return void (this.#user = text);
      case "WORKDIR":
        return void (this.#directory = text);
    }
  }
}

/**
 * Executes each Containerfile without a container engine, using a chroot per stage. Then starts the
 * entry point and checks `/health`.
 */
export async function checkContainer(root: string): Promise<string[]> {
  using directory = temporaryDirectory("container");
  const debian = `${directory.path}/debian`;
  // Node.js needs libatomic, which its image includes.
  await run("debootstrap", ["--variant=minbase", "--include=libatomic1", "bookworm", debian]);
  if (CERTIFICATES !== undefined) await Deno.copyFile(CERTIFICATES, `${debian}/trusted.crt`);
  const problems: string[] = [];
  for (const file of ["Containerfile", "Containerfile.node"]) {
    problems.push(...await buildAndStart(root, file, debian));
  }
  return problems;
}

async function buildAndStart(root: string, file: string, debian: string): Promise<string[]> {
  const stages = new Map<string, Stage>();
  const command: string[] = [];
  for (const instruction of instructionsOf(await Deno.readTextFile(`${root}/deploy/${file}`))) {
    if (instruction.name === "FROM") {
      const name = / AS (\S+)$/.exec(instruction.text)?.[1] ?? "last";
      const stage = new Stage(`${debian}-${file}-${name}`);
      await run("cp", ["-a", debian, stage.root]);
      if (instruction.text.startsWith("node:")) {
        await Deno.copyFile(await node(), `${stage.root}/usr/local/bin/node`);
      }
      stages.set(name, stage);
    } else if (instruction.name === "ENTRYPOINT") {
      command.push(...JSON.parse(instruction.text));
    }
    await [...stages.values()].at(-1)!.do(instruction, `${root}/dist/release`, stages);
  }
  return await checkServer(stages.get("last")!, [...command, ...OPEN_ARGUMENTS]);
}

async function checkServer(stage: Stage, started: readonly string[]): Promise<string[]> {
  const port = freePortBlock([0, 1]);
  const flags = started.map((arg) => arg.replaceAll("2379", String(port)));
  const peers = `--listen-peer-urls=http://127.0.0.1:${port + 1}`;
  const [program, ...args] = stage.command(...flags, peers);
  const server = new Deno.Command(program, { args, stdin: "null", stderr: "null" }).spawn();
  try {
    const health = await fetchWhenReady(`http://127.0.0.1:${port}/health`);
    return health.includes("true") ? [] : [`/health returned ${health}`];
  } finally {
    server.kill("SIGTERM");
    await server.status;
  }
}
