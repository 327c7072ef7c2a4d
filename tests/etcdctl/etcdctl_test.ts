/**
 * Runs the same etcdctl commands against Kvorum and etcd. The output and exit codes must be equal,
 * including revisions, once IDs, addresses and times are normalized.
 */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { freePorts } from "../support/free_ports.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { COMMANDS } from "./commands.ts";
import { type Command, etcdctl } from "./etcdctl.ts";
import { Session } from "./session.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { lacks } from "../support/programs.ts";

/** Short timeouts, so that a single member elects itself quickly. */
const QUICK = ["--storage", "memory", "--heartbeat-interval", "10", "--election-timeout", "50"];

for (const [name, commands] of Object.entries(COMMANDS)) {
  Deno.test({
    name: `etcdctl gets the same output from Kvorum and etcd: ${name}`,
    ignore: lacks("etcd", "etcdctl"),
    async fn() {
      await using etcd = await LocalCluster.startEtcd();
      // The minimum lease TTL depends on the election timeout.
      const flags = name === "lease" ? ["--storage", "memory"] : QUICK;
      await using cluster = new LocalCluster(1, flags);
      await cluster.start();
      const ours = new Session(cluster.members[0].clientUrl);
      const theirs = new Session(etcd.clientUrl);
      for (const command of commands) {
        const [actual, expected] = await Promise.all([ours.run(command), theirs.run(command)]);
        assertEquals(actual, expected);
      }
    },
  });
}

/** Commands that `COMMANDS` omits, each with the reason or the test that covers it. */
const OMITTED: Readonly<Record<string, string>> = {
  "check datascale": "a benchmark that takes minutes",
  "check perf": "a benchmark that takes a minute",
  "completion bash": "contacts no server",
  "completion fish": "contacts no server",
  "completion powershell": "contacts no server",
  "completion zsh": "contacts no server",
  "help": "contacts no server",
  "make-mirror": "together_test.ts",
  "migrate": "reads the files of etcd's v2 store",
  "snapshot restore": "migration_test.ts",
  "snapshot status": "migration_test.ts",
  "version": "contacts no server",
};

Deno.test({
  name: "COMMANDS covers every etcdctl command that is not listed as omitted",
  ignore: lacks("etcdctl"),
  async fn() {
    const { stdout } = await etcdctl("", { args: ["--help"] });
    const commands = /^COMMANDS:\n([^]*?)\n\n/m.exec(stdout)?.[1].split("\n") ?? [];
    const names = commands.map((line) => line.trim().split("\t")[0]);
    assert(names.includes("put"));
    const tried = Object.values(COMMANDS).flat().map(({ args }) => args.join(" ") + " ");
    const missing = names.filter((name) =>
      !(name in OMITTED) && !tried.some((line) => line.startsWith(`${name} `))
    );
    assertEquals(missing, []);
  },
});

Deno.test({
  name: "etcdctl moves leadership, saves a snapshot and waits for a lock",
  ignore: lacks("etcdctl"),
  async fn(t) {
    await using cluster = new LocalCluster(3, ["--storage", "memory"]);
    await cluster.start();
    const leader = await cluster.leader();
    const all = cluster.members.map(({ clientUrl }) => clientUrl).join(",");

    await t.step("move-leader", async () => {
      const list = await etcdctl(all, { args: ["member", "list"] });
      const follower = list.stdout.split("\n").find((line) => !line.includes(leader.clientUrl));
      const id = (follower ?? "").split(",")[0];
      const { code, stdout } = await etcdctl(all, { args: ["move-leader", id] });
      assertEquals(code, 0);
      assertMatch(stdout, new RegExp(`^Leadership transferred from [0-9a-f]+ to ${id}\n$`));
      const moved = await cluster.leader();
      assertStringIncludes(follower ?? "", moved.clientUrl);
    });

    await t.step("snapshot save", async () => {
      const dir = tempDirectory();
      const { code, stdout } = await etcdctl(leader.clientUrl, {
        args: ["snapshot", "save", `${dir}/saved`],
      });
      assertEquals([code, stdout], [0, `Snapshot saved at ${dir}/saved\n`]);
      // As in etcd: whole pages, followed by a 32-byte digest.
      assertEquals((await Deno.stat(`${dir}/saved`)).size % 512, 32);
    });

    await t.step("lock", async () => {
      const lock: Command = { args: ["lock", "mutex", "--", "sh", "-c", "echo in; echo out"] };
      const results = await Promise.all(
        cluster.members.map(({ clientUrl }) => etcdctl(clientUrl, lock)),
      );
      assertEquals(results.map(({ stdout }) => stdout), ["in\nout\n", "in\nout\n", "in\nout\n"]);
    });
  },
});

Deno.test({
  name: "etcdctl is served over TLS only with a trusted client certificate",
  ignore: lacks("etcdctl"),
  async fn() {
    const pem = (name: string) => fileURLToPath(new URL(`../vectors/tls/${name}`, import.meta.url));
    const [port] = freePorts(1);
    const url = `https://127.0.0.1:${port}`;
    await using cluster = new LocalCluster(1, [
      ...QUICK,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--cert-file=${pem("server.crt")}`,
      `--key-file=${pem("server.key")}`,
      `--trusted-ca-file=${pem("ca.crt")}`,
      "--client-cert-auth",
    ]);
    await cluster.start();
    const as = (name: string, ...args: string[]) =>
      etcdctl(url, {
        args: [
          `--cacert=${pem("ca.crt")}`,
          "--cert",
          pem(`${name}.crt`),
          "--key",
          pem(`${name}.key`),
          ...args,
        ],
      });
    assertEquals((await as("client", "put", "a", "1")).stdout, "OK\n");
    assertEquals((await as("client", "get", "a")).stdout, "a\n1\n");
    const untrusted = await as("untrusted", "get", "a", "--command-timeout=1s");
    assertEquals([untrusted.code, untrusted.stdout], [1, ""]);
    await cluster.members[0].line("rejected connection on client endpoint");
  },
});
