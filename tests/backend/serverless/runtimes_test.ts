import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { connect } from "../../../src/client/mod.ts";
import { freePorts } from "../../support/free_ports.ts";
import { ServerProcess } from "../../support/local_cluster.ts";
import { lacks } from "../../support/programs.ts";
import { CA, issue } from "../../net/x509/openssl.ts";
import { npmProgram } from "../../runtimes/npm_program.ts";
import { RUNTIMES, runtimesIgnored } from "../../runtimes/runtimes.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { postgresIgnored, PostgresServer } from "./postgres_server.ts";
import { startRemoteKv } from "./remote_kv.ts";
import { warningsIn } from "../../support/warnings.ts";

async function run(program: string, ...args: string[]): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command(program, { args }).output();
  assert(success, new TextDecoder().decode(stderr));
  return new TextDecoder().decode(stdout);
}

async function bundle(entry: string): Promise<string> {
  const path = `${tempDirectory()}/program.mjs`;
  const url = new URL(entry, import.meta.url).href;
  await run(Deno.execPath(), "bundle", "--quiet", `--output=${path}`, url);
  return path;
}

Deno.test("a store on PostgreSQL runs in Node and Bun, and exits once closed", {
  ignore: runtimesIgnored || postgresIgnored,
}, async (t) => {
  await using server = await PostgresServer.create();
  const path = await bundle("portable_program.ts");
  for (const [name, program] of RUNTIMES) {
    await t.step(name, async () => {
      const output = await run(await program(), path, server.url, name.replace(" ", ""));
      assertEquals(output, "10,10,10,10 200");
    });
  }
});

Deno.test("TLS to PostgreSQL is verified and bound in Node, Bun and Deno 2.5", {
  ignore: runtimesIgnored || postgresIgnored || lacks("openssl"),
}, async (t) => {
  await using server = await PostgresServer.create("fsync=off");
  const [root, other] = ["root", "other"].map((name) => issue(name, { extensions: CA }));
  const by = issue("intermediate", { by: root, extensions: CA });
  await server.sql("ALTER ROLE kvorum PASSWORD 'secret'");
  await server.startWithTls(
    issue("localhost", { by, extensions: "subjectAltName=DNS:localhost" }),
    "hostssl all all all scram-sha-256",
  );
  // Deno 2.5 needs the intermediate in the file.
  const caFile = `${tempDirectory()}/ca.crt`;
  Deno.writeTextFileSync(caFile, root.cert + by.cert);
  const REJECTED = "FAILED_PRECONDITION";
  const cases = [
    ["localhost", `sslmode=verify-full&sslrootcert=${caFile}&channel_binding=require`, "ok"],
    ["localhost", "sslrootcert=system", "ok"],
    ["127.0.0.1", `sslmode=verify-ca&sslrootcert=${caFile}`, "ok"],
    ["127.0.0.1", "channel_binding=require", "ok"],
    ["127.0.0.1", "sslmode=verify-full", REJECTED],
    ["localhost", `sslmode=verify-full&sslrootcert=${other.path}.crt`, REJECTED],
    ["localhost", `sslmode=verify-ca&sslrootcert=${other.path}.crt`, REJECTED],
  ];
  const urls = cases.map(([host, query]) =>
    `postgres://kvorum:secret@${host}:${server.port}/postgres?${query}`
  );
  const path = await bundle("tls_program.ts");
  const oldDeno = () => npmProgram("@deno/linux-x64-glibc", "2.5.6", "deno");
  // The runtimes trust this root as they would a public one.
  const roots = [`DENO_CERT=${root.path}.crt`, `NODE_EXTRA_CA_CERTS=${root.path}.crt`];
  for (const [name, program] of [...RUNTIMES, ["Deno 2.5", oldDeno] as const]) {
    await t.step(name, async () => {
      const flags = name.startsWith("Deno") ? ["run", "-A", "--no-config"] : [];
      const output = await run("env", ...roots, await program(), ...flags, path, ...urls);
      assertEquals(output.split(" "), cases.map(([, , outcome]) => outcome));
    });
  }
});

Deno.test("the demo runs on Deno 2.5 with only the KV flag, and without the PostgreSQL driver", {
  ignore: runtimesIgnored,
}, async () => {
  await using remote = await startRemoteKv();
  const deno = await npmProgram("@deno/linux-x64-glibc", "2.5.6", "deno");
  const path = await bundle("../../../demo/serverless.ts");
  assert(!/pg_backend_pid|pg-pool/.test(Deno.readTextFileSync(path)));
  const instances = freePorts(2).map((port) =>
    new ServerProcess(
      "demo",
      `http://127.0.0.1:${port}`,
      [],
      [
        "env",
        `DENO_KV_DEFAULT_PATH=${remote.url}`,
        `DENO_SERVE_ADDRESS=tcp:127.0.0.1:${port}`,
        "KVORUM_ROOT_PASSWORD=secret",
        deno,
        "run",
        "--no-config",
        "--unstable-kv",
        "--allow-net",
        "--allow-env",
        path,
      ],
    )
  );
  try {
    for (const instance of instances) instance.start();
    await Promise.all(instances.map((instance) => instance.line("Listening")));
    const [a, b] = instances.map(({ clientUrl }) => clientUrl);
    assertStringIncludes(await (await fetch(`${a}/tickets`)).text(), "Take a ticket");
    const events = await fetch(`${a}/tickets/events`);
    const tickets = await Promise.all(
      [a, b, a, b, a, b].map(async (url) =>
        (await fetch(`${url}/tickets`, { method: "POST" })).json()
      ),
    );
    assertEquals(tickets.map(({ number }) => number).sort(), [1, 2, 3, 4, 5, 6]);
    assertEquals(instances.flatMap(({ lines }) => warningsIn(lines.join("\n"))), []);
    let text = "";
    for await (const part of events.body!.pipeThrough(new TextDecoderStream())) {
      if ((text += part).includes('"number":6')) break;
    }
    assertEquals(text.match(/(?<="number":)\d/g)?.join(), "1,2,3,4,5,6");

    await using root = connect(b, { user: "root", password: "secret" });
    for (let i = 0; i < 4; i++) await root.put("large", new Uint8Array(700_000));
    await instances[0].end("SIGKILL");
    const from = instances[0].lines.length;
    instances[0].start();
    await instances[0].line("Listening", from);
    assertEquals((await (await fetch(`${a}/tickets`, { method: "POST" })).json()).number, 7);
    using kv = await Deno.openKv(remote.url);
    assert((await kv.get(["kvorum", "default", "log", "tip"])).versionstamp !== null);
    assertEquals(instances.flatMap(({ lines }) => lines).filter((l) => !/Listening/.test(l)), []);
  } finally {
    for (const instance of instances) if (instance.isRunning) await instance.end("SIGKILL");
  }
});
