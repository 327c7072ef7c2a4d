import {
  assertArrayIncludes,
  assertEquals,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import { resolve } from "node:path";
import { CommandError } from "../../../src/base/command_error.ts";
import { SERVE_FLAGS } from "../../../src/server/flags/serve_flags.ts";
import { serveProcess } from "../../../src/server/serve/serve_process.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

Deno.test("serveProcess() allows listing network interfaces only for a wildcard address", async () => {
  const facts = async (...flags: string[]) =>
    (await serveProcess(flags, {})).args.filter((arg) => arg.startsWith("--allow-sys"));
  assertEquals(await facts("--listen-peer-urls", "http://0.0.0.0:2380"), [
    "--allow-sys=statfs,systemMemoryInfo,networkInterfaces",
  ]);
  assertEquals(await facts("--listen-peer-urls=http://127.0.0.1:2380"), [
    "--allow-sys=statfs,systemMemoryInfo",
  ]);
});

Deno.test("serveProcess() lets a member without a CA file read the runtime's roots", async () => {
  const flags = ["--initial-cluster=a=https://127.0.0.1:2380", "--peer-cert-file=a.crt"];
  const { path, args } = await serveProcess(flags, {});
  const permissions = args.filter((arg) => arg.startsWith("--allow-"));
  const program = `data:text/javascript,(await import("node:tls")).getCACertificates("default")`;
  const run = new Deno.Command(path, { args: ["run", ...permissions, program], clearEnv: true });
  assertEquals(new TextDecoder().decode((await run.output()).stderr), "");
  const confined = await serveProcess([...flags, "--peer-trusted-ca-file=ca.crt"], {});
  assertEquals(confined.args.filter((arg) => arg.startsWith("--allow-sys")), [
    "--allow-sys=statfs,systemMemoryInfo",
  ]);
});

Deno.test("serveProcess() grants Unix sockets by absolute path", async () => {
  const flags = ["--data-dir", "data", "--listen-peer-urls", "unix://data/peer.sock"];
  const { args } = await serveProcess(flags, {});
  const net = args.find((arg) => arg.startsWith("--allow-net"));

  assertStringIncludes(net!, `unix:${resolve("data/peer.sock")}`);
});

Deno.test("serveProcess() lets --secure listen on all addresses unless flags name both", async () => {
  const isOpen = async (...flags: string[]) =>
    (await serveProcess(["--secure", ...flags], {})).args.includes("--allow-net");
  const clients = "--listen-client-urls=https://127.0.0.1:2379";
  const peers = "--listen-peer-urls=https://127.0.0.1:2380";
  assertEquals(await Promise.all([isOpen(), isOpen(clients), isOpen(peers)]), [true, true, true]);
  assertEquals(await isOpen(clients, peers), false);
});

Deno.test("serveProcess() grants the same for --peers as for --initial-cluster", async () => {
  const permissions = async (flags: string[], environment = {}) =>
    (await serveProcess(flags, environment)).args.filter((arg) => arg.startsWith("--allow-"));
  assertEquals(
    await permissions(["--peers=https://b.example"], { ETCD_PEER_SECRET: "secret" }),
    await permissions(["--initial-cluster=b=https://b.example"]),
  );
});

Deno.test("serveProcess() grants the destination of backups only if a setting names it", async () => {
  const grants = async (flags: string[], variables = {}) =>
    (await serveProcess(flags, variables)).args.filter((arg) => arg.startsWith("--allow-"));
  const config = `${tempDirectory()}/kvorum.yaml`;
  Deno.writeTextFileSync(config, "backup: /mnt/backups\n");
  const write = "--allow-write=default.kvorum,/mnt/backups";
  assertArrayIncludes(await grants(["--backup", "/mnt/backups"]), [write]);
  assertArrayIncludes(await grants([], { ETCD_BACKUP: "/mnt/backups" }), [write]);
  assertArrayIncludes(await grants(["--config-file", config]), [write]);
  const keys = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
  const reachesBucket = (granted: string[]) => [
    granted.includes("--allow-net"),
    granted.some((grant) => grant.includes("AWS_*")),
  ];
  assertEquals(reachesBucket(await grants(["--backup=s3://b/p"], keys)), [true, true]);
  assertEquals(reachesBucket(await grants([], keys)), [false, false]);
});

/** The paths that a member may read and write, with its dashboard off. */
async function pathsOf(flags: string[], variables = {}) {
  const { args } = await serveProcess(["--dashboard=off", ...flags], variables);
  const granted = (kind: string) =>
    args.find((arg) => arg.startsWith(`--allow-${kind}=`))!.split("=")[1].split(",");
  return { read: granted("read"), write: granted("write") };
}

Deno.test("serveProcess() lets a member only read the file that a flag names", async () => {
  const files = SERVE_FLAGS.filter(({ name }) => /-file$|-(cert|key|cacert)$/.test(name));
  for (const { name } of files.filter(({ name }) => name !== "config-file")) {
    const expected = { read: ["default.kvorum", "/etc/a"], write: ["default.kvorum"] };
    assertEquals(await pathsOf([`--${name}=/etc/a`]), expected, name);
  }
});

Deno.test("serveProcess() grants the paths that the member's own parser finds", async () => {
  const only = (path: string) => ({ read: [path], write: [path] });
  assertEquals(await pathsOf(["--name="]), only(".kvorum"));
  assertEquals(await pathsOf(["--cors", "--data-dir=/etc"]), only("default.kvorum"));
  assertEquals(await pathsOf([], { ETCD_UNKNOWN_FILE: "/etc/a" }), only("default.kvorum"));
  assertEquals(await pathsOf(["--client-key-file=/etc/a"]), only("default.kvorum"));
  await assertRejects(() => pathsOf(["--data-dri=a"]), CommandError, "did you mean --data-dir?");
});
