import { gzipSync } from "node:zlib";
import { ChromiumPage } from "../../tests/support/chromium.ts";
import { pagesOf, programsOf, tasksOf } from "../../tests/docs/examples.ts";
import { runPages } from "../../tests/docs/run_page.ts";
import { freePortBlock } from "../../tests/support/free_ports.ts";
import { node, RUNTIMES } from "../../tests/runtimes/runtimes.ts";
import { entryPoints } from "../check_layers.ts";
import { CHECKS, type Step } from "../ok.ts";
import { say } from "../say.ts";
import { compareSize } from "../sizes.ts";
import { isFile } from "../source_files.ts";
import { fetchWhenReady } from "./fetch_when_ready.ts";
import { checkContainer } from "./container.ts";
import { run } from "./npm_package.ts";

/** Limit for the time from a cold install to the first write, on a machine without Deno. */
const FIRST_PUT_MS = 30_000;

/** A temporary project that installs the packages as a new user would. */
class FreshProject implements AsyncDisposable {
  readonly directory: string;
  /** Has Node.js and npm on PATH, but not Deno. */
  readonly environment: Readonly<Record<string, string>>;
  readonly node: string;
  readonly #npm: string;

  private constructor(directory: string, node: string, npm: string) {
    this.directory = directory;
    this.node = node;
    this.#npm = npm;
    const PATH = `${node.replace(/\/[^/]*$/, "")}:/usr/bin:/bin`;
    this.environment = { PATH, HOME: directory, npm_config_cache: `${directory}/.npm` };
  }

  static async create(): Promise<FreshProject> {
    const directory = await Deno.makeTempDir({ prefix: "kvorum-project-" });
    const npm = (await run("npm", ["root", "--global"])).trim();
    return new FreshProject(directory, await node(), `${npm}/npm/bin`);
  }

  run(program: string, ...args: readonly string[]): Promise<string> {
    return run(program, args, { cwd: this.directory, env: this.environment });
  }

  /** Runs `npm install` for release tarballs or registry packages. */
  async install(root: string, ...names: readonly string[]): Promise<void> {
    const tarballs = [...Deno.readDirSync(`${root}/dist/release`)].map((file) => file.name);
    const paths = names.map((name) => {
      const tarball = tarballs.find((file) => /^-[\d.]+tgz$/.test(file.replace(name, "")));
      return tarball === undefined ? name : `${root}/dist/release/${tarball}`;
    });
    await this.run(this.node, `${this.#npm}/npm-cli.js`, "install", "--no-audit", ...paths);
  }

  npx(...args: readonly string[]): Promise<string> {
    return this.run(this.node, `${this.#npm}/npx-cli.js`, ...args);
  }

  write(name: string, text: string): Promise<void> {
    return Deno.writeTextFile(`${this.directory}/${name}`, text);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.directory, { recursive: true });
  }
}

async function checkCommand(root: string): Promise<string[]> {
  await using project = await FreshProject.create();
  const startMs = performance.now();
  await project.install(root, "kvorum");
  const installedMs = performance.now() - startMs;
  const port = freePortBlock([0, 1, 10, 11, 20, 21]);
  const endpoint = ["--endpoints", `http://127.0.0.1:${port}`];
  // Run the binary directly, because npx does not forward signals.
  const cluster = new Deno.Command(`${project.directory}/node_modules/.bin/kvorum`, {
    args: ["start", "--port", String(port)],
    cwd: project.directory,
    env: project.environment,
    stdin: "null",
    stdout: "null",
  }).spawn();
  try {
    await fetchWhenReady(`http://127.0.0.1:${port}/health`);
    await project.npx("kvorum", "put", "greeting", "hello", ...endpoint);
    const firstPutMs = performance.now() - startMs;
    const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;
    say(`  installed after ${seconds(installedMs)}, first put after ${seconds(firstPutMs)}`);
    const problems = firstPutMs > FIRST_PUT_MS ? ["the first put took longer than 30 s"] : [];
    const got = await project.npx("kvorum", "get", "greeting", ...endpoint);
    if (got !== "greeting\nhello\n") problems.push(`kvorum get printed ${got}`);
    const page = await fetchWhenReady(`http://127.0.0.1:${port}/`);
    if (!page.includes("dashboard.js")) problems.push(`the page is ${page}`);
    return problems;
  } finally {
    cluster.kill("SIGTERM");
    await cluster.status;
  }
}

async function checkGuide(root: string): Promise<string[]> {
  await using project = await FreshProject.create();
  await project.install(root, "kvorum-kvorum");
  const problems: string[] = [];
  for (const [name, program] of RUNTIMES) {
    const runtime = { name, command: [await program(), "--no-warnings"] };
    const result = await runPages(root, pagesOf(root), runtime, project.directory);
    say(`  ${result.count} programs in ${name}`);
    problems.push(...result.problems);
  }
  return problems;
}

/** TypeScript options for Node.js and for browsers. */
const STRICT = { strict: true, noEmit: true, target: "es2022", exactOptionalPropertyTypes: true };
const NODE = { module: "nodenext", lib: ["es2023"], types: ["node"] };
const PAGE = { module: "esnext", moduleResolution: "bundler", lib: ["es2023", "dom"], types: [] };
/** The global that `installDenoKv` defines. The package leaves its declaration to Deno's types. */
const DENO_GLOBAL = `import type * as installed from "@kvorum/kvorum/kv";
declare const Deno: {
  openKv(): ReturnType<typeof installed.openKv>;
  Kv: Function;
  KvU64: typeof installed.KvU64;
};
`;

async function checkTypes(root: string): Promise<string[]> {
  await using project = await FreshProject.create();
  await project.install(root, "kvorum-kvorum", "typescript@7", "@types/node@26");
  const programs = programsOf(root).filter(({ onlyIn }) => onlyIn === null);
  for (const { name, text } of programs) {
    await project.write(name, text.includes("installDenoKv(") ? text + DENO_GLOBAL : text);
  }
  const isForPages = (name: string) => name.includes("browser");
  const problems: string[] = [];
  for (
    const [options, isChosen] of [
      [NODE, (name: string) => !isForPages(name)],
      [PAGE, isForPages],
    ] as const
  ) {
    const files = programs.map(({ name }) => name).filter(isChosen);
    const compilerOptions = { ...STRICT, ...options };
    await project.write("tsconfig.json", JSON.stringify({ compilerOptions, files }));
    await project.npx("tsc", "--project", ".").catch((error) => problems.push(error.message));
  }
  return problems;
}

const PAGE_SCRIPT = `import worker from "@kvorum/kvorum/browser/worker?worker&url";
const { status } = await fetch(worker);
`;

/** Builds a page that runs the guide's programs in sequence, and opens it in Chromium. */
async function checkVite(root: string): Promise<string[]> {
  await using project = await FreshProject.create();
  await project.install(root, "kvorum-kvorum", "vite@8");
  await project.write("index.html", `<script type="module" src="/page.js"></script>`);
  const tasks = tasksOf(root);
  for (const { name, text } of tasks) await project.write(name, text);
  const run = tasks.map(({ name }) => `document.title = "${name}";\nawait import("./${name}");\n`);
  const end = `document.title = "done, " + status;\n`;
  await project.write("page.js", PAGE_SCRIPT + run.join("") + end);
  await project.npx("vite", "build");
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    async (request) => {
      const { pathname } = new URL(request.url);
      const path = pathname === "/" ? "/index.html" : pathname;
      const type = path.endsWith(".js") ? "text/javascript" : "text/html";
      const dist = `${project.directory}/dist`;
      const file = isFile(dist, path) ? await Deno.readFile(dist + path) : null;
      return new Response(file, {
        status: file === null ? 404 : 200,
        headers: { "content-type": type },
      });
    },
  );
  const url = `http://127.0.0.1:${server.addr.port}`;
  const chromium = await ChromiumPage.open(`${project.directory}/profile`, url);
  try {
    const isDone = chromium.page.waitForFunction(`document.title.startsWith("done")`);
    const reason = await isDone.then(() => "", (error) => `\n${error.message}`);
    const title = await chromium.page.title();
    return title === "done, 200" ? [] : [`The page stopped at ${title}${reason}`];
  } finally {
    await chromium.close();
  }
}

/** Checks that bundlers tree-shake the package. */
async function checkPageSize(root: string): Promise<string[]> {
  await using project = await FreshProject.create();
  await project.install(root, "kvorum-kvorum", "vite@8");
  const page = await Deno.readTextFile(`${root}/tests/client/browser/small_page.ts`);
  await project.write("page.ts", page.replace(/"[^"]*mod\.ts"/, `"@kvorum/kvorum"`));
  await project.write("index.html", `<script type="module" src="/page.ts"></script>`);
  await project.npx("vite", "build");
  const assets = `${project.directory}/dist/assets`;
  const { name } = [...Deno.readDirSync(assets)].find((file) => file.name.startsWith("index-"))!;
  const { length } = gzipSync(await Deno.readFile(`${assets}/${name}`), { level: 9 });
  return compareSize("that page, built by Vite from the package", length);
}

const REQUIRING = `const { TestCluster } = require("@kvorum/kvorum/testing");
TestCluster.start({ members: 1 }).then(async (cluster) => {
  await cluster.client.put("greeting", "hello");
  console.log((await cluster.client.get("greeting")).text());
  await cluster.close();
});
`;

async function checkWebpack(root: string): Promise<string[]> {
  await using project = await FreshProject.create();
  await project.install(root, "kvorum-kvorum", "webpack@5", "webpack-cli@8");
  await project.write("main.cjs", REQUIRING);
  await project.npx("webpack", "--mode=production", "--target=node", "--entry=./main.cjs");
  const outputs = [
    await project.run(project.node, "main.cjs"),
    await project.run(project.node, "dist/main.js"),
  ];
  return outputs.every((text) => text === "hello\n")
    ? []
    : [`The programs printed ${outputs.join()}`];
}

const VALIDATE = `import { Spec, Validation } from "@cyclonedx/cyclonedx-library";
import { readFileSync } from "node:fs";
const validator = new Validation.JsonStrictValidator(Spec.Version.v1dot6);
const found = await validator.validate(readFileSync(process.argv[2], "utf8"));
if (found !== null) throw new Error(JSON.stringify(found));
`;

async function checkBills(root: string): Promise<string[]> {
  await using project = await FreshProject.create();
  const formats = ["ajv@8", "ajv-formats@3", "ajv-formats-draft2019@1"];
  await project.install(root, "@cyclonedx/cyclonedx-library@10", ...formats);
  await project.write("validate.mjs", VALIDATE);
  const problems: string[] = [];
  for (const { name } of Deno.readDirSync(`${root}/dist/release`)) {
    if (!name.endsWith(".cdx.json")) continue;
    await project.run(project.node, "validate.mjs", `${root}/dist/release/${name}`)
      .catch((error) => problems.push(error.message));
  }
  return problems;
}

/** JSR's score requires module docs, which `deno doc --lint` and the dry run do not check. */
function checkModuleDocs(root: string): Promise<string[]> {
  const bare = [...entryPoints(root)].filter((path) =>
    !/^\/\*\*(?:(?!\*\/).)*@module/s.test(Deno.readTextFileSync(`${root}/${path}`))
  );
  return Promise.resolve(bare.map((path) => `${path} lacks a module comment with @module`));
}

/** The checks that run against the built release files. */
export const RELEASE_CHECKS: readonly Step[] = [
  { name: "command", advice: "see tools/release/command.ts", run: checkCommand },
  ...CHECKS.filter(({ name }) => name === "docs" || name === "publish"),
  { name: "module docs", advice: "JSR shows this comment as the overview", run: checkModuleDocs },
  {
    name: "guide",
    advice: "run the named program in the named runtime",
    run: checkGuide,
  },
  { name: "tsc --strict", advice: "see keepTypes in tools/release/library.ts", run: checkTypes },
  {
    name: "vite",
    advice: "a browser entry point imports something that browsers lack",
    run: checkVite,
  },
  {
    name: "page size",
    advice: "see what `vite build --minify false` keeps, and tools/release/library.ts",
    run: checkPageSize,
  },
  { name: "webpack", advice: "run the bundle in Node", run: checkWebpack },
  {
    name: "container",
    advice: "this check follows deploy/Containerfile, and needs root, debootstrap and unshare",
    run: checkContainer,
  },
  { name: "bills", advice: "see tools/release/bill_of_materials.ts", run: checkBills },
];
