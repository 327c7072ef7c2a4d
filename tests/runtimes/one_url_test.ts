/** Clients with one URL, behind a real load balancer, leave a member that is cut off. */
import { assertEquals } from "@std/assert";
import { TestCluster } from "../../src/testing/mod.ts";
import { startHaproxy } from "../support/haproxy.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { bundleForAll, RUNTIMES, runtimesIgnored } from "./runtimes.ts";

const ignore = runtimesIgnored || lacks("haproxy");

Deno.test(
  "clients behind HAProxy leave a cut-off member, with and without TLS",
  { ignore },
  async () => {
    const script = `${tempDirectory()}/program.mjs`;
    await bundleForAll(new URL("one_url.ts", import.meta.url).href, script);
    await using stack = new AsyncDisposableStack();
    const servers = stack.adopt([], (all) => Promise.all(all.map((server) => server.shutdown())));
    const cluster = stack.use(await TestCluster.start());
    for (const index of [0, 1, 2]) {
      const options = { hostname: "127.0.0.1", port: 0, onListen() {} };
      servers.push(Deno.serve(options, (request) => cluster.member(index)!.fetch(request)));
    }
    const proxy = stack.use(
      await startHaproxy([
        // Every connection goes to the first member, for as long as that is ready.
        "balance first",
        "option httpchk GET /readyz",
        ...servers.map(({ addr }, i) =>
          `server m${i} 127.0.0.1:${addr.port} check inter 1s fall 2`
        ),
      ]),
    );
    const urls = ["http", "https"].map((scheme) => `${scheme}://127.0.0.1:${proxy.ports[scheme]}`);
    const commands = new Map([["Deno", [Deno.execPath(), "run", "-A"]]]);
    for (const [name, executable] of RUNTIMES) commands.set(name, [await executable()]);
    const programs = [...commands].map(([name, [command, ...flags]]) => {
      const args = [...flags, script, ...urls];
      const options = { args, env: proxy.trust, stdin: "piped", stdout: "piped" } as const;
      const child = stack.use(new Deno.Command(command, options).spawn());
      const program = { name, child, output: "" };
      const write = (text) => void (program.output += text);
      const text = child.stdout.pipeThrough(new TextDecoderStream());
      return Object.assign(program, { ended: text.pipeTo(new WritableStream({ write })) });
    });
    await until(() => programs.every(({ output }) => output !== ""));

    cluster.isolate(0);
    for (const { child } of programs) await child.stdin.close();
    for (const program of programs) {
      await Promise.all([program.ended, program.child.status]);
      assertEquals(program.output, "connected\n1,1,1,1\n", program.name);
    }
  },
);
