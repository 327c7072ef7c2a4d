import { assertEquals, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { fetchWhenReady } from "../../tools/release/fetch_when_ready.ts";
import { run } from "../../tools/release/npm_package.ts";
import { freePortBlock } from "../support/free_ports.ts";

/** The checkout. */
export const ROOT = fileURLToPath(new URL("../../", import.meta.url)).slice(0, -1);

const PROGRAM = `import { connect } from "@kvorum/kvorum";
import process from "node:process";
const client = connect(process.argv[2]);
console.log((await client.get("greeting")).text());
await client.close();
`;

/** A user's project outside the checkout. */
export class Project {
  readonly directory: string;
  readonly env: Record<string, string>;

  constructor(directory: string, env: Record<string, string> = {}) {
    Deno.mkdirSync(directory, { recursive: true });
    this.directory = directory;
    this.env = { NO_COLOR: "1", ...env };
  }

  run(...[program, ...args]: readonly string[]): Promise<string> {
    return run(program, args, { cwd: this.directory, env: this.env });
  }

  write(name: string, text: string): Promise<void> {
    return Deno.writeTextFile(`${this.directory}/${name}`, text);
  }

  /**
   * Starts a cluster with the installed command, writes with it, and reads with the installed
   * library in `runtime`.
   */
  async assertWorks(
    kvorum: readonly string[],
    runtime: readonly string[],
    { hasDashboard = true, client = kvorum } = {},
  ): Promise<void> {
    const port = freePortBlock([0, 1, 10, 11, 20, 21]);
    const url = `http://127.0.0.1:${port}`;
    const cluster = new Deno.Command(kvorum[0], {
      args: [...kvorum.slice(1), "start", "--port", `${port}`],
      cwd: this.directory,
      env: this.env,
      stdin: "null",
      stdout: "null",
    }).spawn();
    try {
      await fetchWhenReady(`${url}/health`);
      const command = (...args: string[]) =>
        this.run(...client, ...args, "--endpoints", url, "--command-timeout=60s");
      assertEquals(await command("put", "greeting", "hello"), "OK\n");
      await this.write("read.mjs", PROGRAM);
      assertEquals(await this.run(...runtime, "read.mjs", url), "hello\n");
      await command("kv", "create", "shop");
      assertStringIncludes(await command("kv", "export", "shop", `shop-${port}.sqlite3`), "sha256");
      if (hasDashboard) await assertDashboard(url);
    } finally {
      cluster.kill("SIGTERM");
      await cluster.status;
    }
    assertEquals((await cluster.status).code, 0);
  }
}

async function assertDashboard(url: string): Promise<void> {
  for (const encoding of ["gzip", "identity"]) {
    const get = async (path: string) => {
      const response = await fetch(url + path, { headers: { "accept-encoding": encoding } });
      assertEquals(response.status, 200, path);
      return await response.text();
    };
    assertStringIncludes(await get("/"), "dashboard.js");
    assertStringIncludes(await get("/dashboard.js"), "/kvorum/v1");
    assertStringIncludes(await get("/style.css"), ".uplot");
  }
}

/** Commits the checkout, with its uncommitted changes, to a new repository at `directory`. */
export async function cloneCheckout(directory: string): Promise<void> {
  const script = `set -o pipefail
mkdir "$0"
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -xC "$0"
cd "$0" && git init -q && git add -A
git -c user.name=test -c user.email=test@localhost -c core.hooksPath=/dev/null commit -qm checkout`;
  await run("bash", ["-ec", script, directory], { cwd: ROOT });
}
