/** Members on Deno, Node.js and Bun, behind nginx with TLS and a path prefix. */
import { assertEquals } from "@std/assert";
import * as kvorum from "../../../src/entries/client.ts";
import { startNginx } from "../../e2e/nginx.ts";
import { bun, node, runtimesIgnored } from "../../runtimes/runtimes.ts";
import { installedPackage } from "../../support/bundle_program.ts";
import { Authority, writeFiles } from "../../support/certificate_authority.ts";
import { freePorts } from "../../support/free_ports.ts";
import { KVORUM, ServerProcess } from "../../support/local_cluster.ts";
import { lacks } from "../../support/programs.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";

const peerSecret = "0123456789abcdef".repeat(2);

Deno.test("members on three runtimes form and heal behind nginx, with authentication", {
  ignore: runtimesIgnored || lacks("nginx"),
}, async () => {
  await using stack = new AsyncDisposableStack();
  const authority = await Authority.create("test");
  const files = await writeFiles(tempDirectory(), await authority.issue(), authority);
  const [tlsPort, ...ports] = freePorts(6);
  const locations = ports.map((
    port,
    i,
  ) => `location /m${i}/ { proxy_pass http://127.0.0.1:${port}/; proxy_http_version 1.1;
      proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $http_connection; }`);
  stack.use(
    await startNginx(`listen 127.0.0.1:${tlsPort} ssl http2; error_log stderr crit;
      ssl_certificate ${files.certFile}; ssl_certificate_key ${files.keyFile};
      ${locations.join("\n")}`),
  );
  const urls = ports.map((_, i) => `https://127.0.0.1:${tlsPort}/m${i}`);
  const peers = urls.slice(0, 3);
  const path = `${await installedPackage()}/proxied_member.mjs`;
  await Deno.copyFile(new URL("proxied_member.mjs", import.meta.url), path);
  const runtimes = [[Deno.execPath(), "run", "-A"], [await node()], [await bun()]];
  const trust = ["DENO_CERT", "NODE_EXTRA_CA_CERTS"].map((it) => `${it}=${files.trustedCaFile}`);
  const run = async (...command) => {
    const server = new ServerProcess("a member", "", command, ["env", ...trust]);
    server.start();
    stack.defer(async () => void (server.isRunning && await server.end("SIGKILL")));
    await server.line("ready to serve");
    return server;
  };
  const startEmpty = (i) => {
    const own = { name: `m${i}`, peerUrls: [urls[i]], port: ports[i], directory: tempDirectory() };
    return run(...runtimes[i % 3], path, JSON.stringify({ ...own, peerSecret, peers }));
  };

  const members = await Promise.all([0, 1, 2].map((i) => startEmpty(i)));
  const login = { user: "root", password: "a long password" };
  const direct = ports.map((port) => `http://127.0.0.1:${port}`);
  await using client = kvorum.connect(direct, { ...login, deadlineMs: 60_000 });
  await new kvorum.Users(client).add("root", login.password);
  await new kvorum.Users(client).grant("root", "root");
  await kvorum.authEnable(client);
  await client.put("k", "v");
  for (const [i, member] of members.entries()) {
    await member.end("SIGKILL");
    await startEmpty(i);
  }

  await startEmpty(3);
  await run(
    ...KVORUM,
    "--name=server",
    `--data-dir=${tempDirectory()}`,
    `--listen-client-urls=${direct[4]}`,
    `--listen-peer-urls=${direct[4]}`,
    `--initial-advertise-peer-urls=${urls[4]}`,
    `--peers=${peers}`,
    `--peer-secret=${peerSecret}`,
  );
  const voters = async () => (await kvorum.memberList(client)).filter((it) => !it.isLearner);
  await until(async () => (await voters()).length === 5, 100);
  assertEquals((await client.get("k"))?.text(), "v");
});
