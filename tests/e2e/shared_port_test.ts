import { assert, assertEquals, assertRejects } from "@std/assert";
import { connect, memberAdd, memberList } from "../../src/client/mod.ts";
import { parseServeOptions } from "../../src/server/flags/serve_flags.ts";
import { Authority, writeFiles } from "../support/certificate_authority.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { freePorts } from "../support/free_ports.ts";
import { ServerProcess } from "../support/local_cluster.ts";
import { startNginx } from "./nginx.ts";
import { lacks } from "../support/programs.ts";

const SECRET = "0123456789abcdef".repeat(2);

/** A member that listens only on `listen` and advertises `urls[i]`. */
function member(i: number, listen: string, urls: readonly string[], flags: readonly string[]) {
  return new ServerProcess(`n${i}`, urls[i], [
    `--name=n${i}`,
    `--data-dir=${tempDirectory()}`,
    `--listen-client-urls=${listen}`,
    `--listen-peer-urls=${listen}`,
    `--advertise-client-urls=${urls[i]}`,
    `--initial-advertise-peer-urls=${urls[i]}`,
    "--initial-cluster",
    urls.map((url, i) => `n${i}=${url}`).join(),
    ...flags,
  ]);
}

async function start(stack: AsyncDisposableStack, ...members: ServerProcess[]) {
  for (const one of members) {
    one.start();
    stack.defer(async () => void (one.isRunning && await one.end("SIGKILL")));
  }
  await Promise.all(members.map((one) => one.line("serving client traffic")));
}

Deno.test(
  "Members behind proxies share one port with clients",
  { ignore: lacks("nginx") },
  async () => {
    await using stack = new AsyncDisposableStack();
    const ports = freePorts(9);
    const listens = ports.slice(0, 3).map((port) => `http://127.0.0.1:${port}`);
    const urls: string[] = [];
    for (const [i, listen] of listens.entries()) {
      const location = `location / { proxy_pass ${listen}; proxy_http_version 1.1;
      proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $http_connection; }`;
      urls.push(stack.use(await startNginx(location, [ports[3 + i], ports[6 + i]])).url);
    }
    const file = `${tempDirectory()}/secret`;
    Deno.writeTextFileSync(file, `\ufeff${SECRET}\r\n`);
    const first = member(0, listens[0], urls.slice(0, 2), ["--peer-secret", SECRET]);
    const second = member(1, listens[1], urls.slice(0, 2), ["--peer-secret-file", file]);
    await start(stack, first, second);
    await using client = connect(urls.slice(0, 2));
    await client.put("a", "1");

    for (const path of ["/kvorum/peer", "/kvorum/members"]) {
      const response = await fetch(urls[0] + path, { headers: { authorization: SECRET } });
      assertEquals(
        [response.status, await response.text()],
        [403, "The peer secret is missing or wrong.\n"],
      );
    }

    await memberAdd(client, [urls[2]], { learner: true });
    const joining = ["--initial-cluster-state", "existing", "--peer-secret"];
    const unauthorized = member(2, listens[2], urls, [...joining, "x".repeat(32)]);
    unauthorized.start();
    assertEquals((await unauthorized.exited()).code, 1);
    await unauthorized.line("rejects this member's peer secret");
    const third = member(2, listens[2], urls, [...joining, SECRET]);
    await start(stack, third);
    assertEquals(
      (await memberList(client)).flatMap(({ peerUrls }) => peerUrls).sort(),
      urls.toSorted(),
    );

    assertEquals((await first.end("SIGTERM")).code, 0);
    const log = [first, second, third].flatMap(({ lines }) => lines).join("\n");
    assert(!log.includes(SECRET) && !log.includes("kvorum-peer."));
  },
);

Deno.test("Members share one HTTPS port with clients", async () => {
  await using stack = new AsyncDisposableStack();
  const authority = await Authority.create("test");
  const { certFile, keyFile, trustedCaFile } = await writeFiles(
    tempDirectory(),
    await authority.issue(),
    authority,
  );
  const urls = freePorts(2).map((port) => `https://127.0.0.1:${port}`);
  const flags = [
    `--peer-secret=${SECRET}`,
    `--cert-file=${certFile}`,
    `--key-file=${keyFile}`,
    "--peer-cert-file",
    certFile,
    "--peer-key-file",
    keyFile,
    "--peer-trusted-ca-file",
    trustedCaFile,
  ];
  await start(stack, ...urls.map((url, i) => member(i, url, urls, flags)));
  using client = Deno.createHttpClient({ caCerts: [Deno.readTextFileSync(trustedCaFile)] });
  const put = await fetch(`${urls[0]}/v3/kv/put`, {
    client,
    method: "POST",
    body: '{"key":"YQ=="}',
  });
  assertEquals(put.status, 200, await put.text());
  const members = await fetch(`${urls[0]}/kvorum/members`, { client });
  assertEquals(members.status, 403, await members.text());
});

Deno.test("parseServeOptions() refuses a shared port without peer authentication", async () => {
  const shared = [
    "--listen-client-urls",
    "http://localhost:1",
    "--listen-peer-urls",
    "http://localhost:1/",
  ];
  for (
    const [flags, text] of [
      [[], "set ETCD_PEER_SECRET"],
      [["--peer-secret", " "], "The peer secret is empty"],
      [["--peer-secret-file", `${tempDirectory()}/missing`], "Cannot read --peer-secret-file"],
      [["--peer-secret", SECRET, "--peer-client-cert-auth"], "cannot be required"],
    ] as const
  ) {
    await assertRejects(
      () => parseServeOptions([...shared, ...flags], () => undefined),
      Error,
      text,
    );
  }
  const options = await parseServeOptions(shared, (name) => ({ ETCD_PEER_SECRET: "a,b" })[name]);
  assertEquals(
    [options.sharesPort, options.ownPeerUrls, options.peerSecrets],
    [true, [], ["a", "b"]],
  );
});
