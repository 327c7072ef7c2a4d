// Test harnesses signal etcd by the PID that they spawned, and parse its log as JSON.
import { fileURLToPath } from "node:url";
import { lacks } from "../../support/programs.ts";
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { freePorts } from "../../support/free_ports.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

const ETCD = fileURLToPath(new URL("../../../tools/etcd", import.meta.url));

/** Starts the launcher as etcd's own tests do, with an almost empty environment. */
function etcd(args: readonly string[]): Deno.Command {
  return new Deno.Command(ETCD, {
    args: [...args],
    clearEnv: true,
    env: {
      PATH: Deno.env.get("PATH") ?? "",
      // Without it, the launcher would download the dependencies into another cache.
      ...Deno.env.has("DENO_DIR") && { DENO_DIR: Deno.env.get("DENO_DIR") },
      KVORUM_DENO: Deno.execPath(),
      ETCD_UNSUPPORTED_ARCH: "arm64",
    },
    cwd: "/",
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  });
}

/** The process state that `ps` reports. It starts with T for a stopped process. */
async function stateOf(pid: number): Promise<string> {
  const { stdout } = await new Deno.Command("ps", { args: ["-o", "stat=", "-p", String(pid)] })
    .output();
  return new TextDecoder().decode(stdout).trim();
}

function flagsOf(dir: string): { url: string; flags: string[] } {
  const [client, peer] = freePorts(2).map((port) => `http://localhost:${port}`);
  const flags = [
    "--name=TestX-test-0",
    `--data-dir=${dir}/data`,
    "--snapshot-count=10000",
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
    `--initial-cluster=TestX-test-0=${peer}`,
    "--initial-cluster-state=new",
    "--initial-cluster-token=new",
    "--log-level=debug",
    "--backend-batch-limit=100",
  ];
  return { url: client, flags };
}

Deno.test(
  "tools/etcd keeps its PID, receives signals and logs only JSON",
  { ignore: lacks("ps") },
  async () => {
    const dir = tempDirectory();
    const { url, flags } = flagsOf(dir);
    const child = etcd(flags).spawn();
    const output = new Response(child.stdout).text();
    let log = "";
    const ready = Promise.withResolvers<void>();
    const reading = (async () => {
      for await (const text of child.stderr.pipeThrough(new TextDecoderStream())) {
        log += text;
        if (log.includes("ready to serve client requests")) ready.resolve();
      }
      ready.reject(new Error(log));
    })();
    await ready.promise;
    const call = async (path: string, body: unknown) => {
      const response = await fetch(url + path, { method: "POST", body: JSON.stringify(body) });
      assertEquals(response.status, 200);
      return await response.json();
    };
    await call("/v3/kv/put", { key: "Zm9v", value: "YmFy" });
    child.kill("SIGSTOP");
    // Signal delivery is asynchronous.
    while (!/^T/.test(await stateOf(child.pid)));
    const late = call("/v3/kv/range", { key: "Zm9v" });
    child.kill("SIGCONT");
    assertEquals((await late).kvs[0].value, "YmFy");
    assertMatch(await stateOf(child.pid), /^[^T]/);
    child.kill("SIGTERM");
    assertEquals((await child.status).signal, "SIGTERM");
    await reading;
    assertEquals(await output, "");
    const lines = log.trim().split("\n").map((line) => JSON.parse(line));
    for (const { level, ts, caller, msg } of lines) {
      assert(level && caller && msg, `${level} ${caller} ${msg}`);
      assert(level !== "error", msg);
      assertMatch(ts, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/);
    }
    assertEquals(
      lines.filter(({ msg }) => msg === "flag has no effect").map(({ flag }) => flag),
      ["backend-batch-limit"],
    );
  },
);

Deno.test("tools/etcd prints its version in etcd's format and rejects unknown flags", async () => {
  const { code, stdout } = await etcd(["--version"]).output();
  assertEquals(code, 0);
  assertMatch(
    new TextDecoder().decode(stdout),
    /^etcd Version: \d+\.\d+\.\d+\nGit SHA: .+\nGo Version: .+\nGo OS\/Arch: \w+\/\w+\n$/,
  );
  for (const flag of ["--no-such-flag", "--proxy=on", "--log-outputs=/dev/null/log"]) {
    const rejected = await etcd([flag]).output();
    assertEquals(rejected.code, 1);
    assertStringIncludes(new TextDecoder().decode(rejected.stderr), "etcd: ");
  }
});
