/** What `kvorum serve` exposes while it has no authentication. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { run } from "../../tools/release/npm_package.ts";
import { KVORUM, LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { canHaveOwnNetwork, OWN_NETWORK, SET_UP } from "./own_network.ts";

const ignore = lacks("curl", "etcdctl") || !await canHaveOwnNetwork();

Deno.test("a listener beyond loopback is closed without authentication", { ignore }, async () => {
  const cases = fileURLToPath(new URL("closed_listeners_cases.ts", import.meta.url));
  const test = [Deno.execPath(), "test", "-A", "--no-check", cases];
  const [command, ...args] = [...OWN_NETWORK, "sh", "-c", `${SET_UP} && exec "$@"`, "sh", ...test];
  const env = { no_proxy: "*", NO_PROXY: "*", NO_COLOR: "1" };
  const { success, stdout, stderr } = await new Deno.Command(command, { args, env }).output();
  assert(success, [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join(""));
});

const CALLS = {
  HTTP: `curl -sf -d '{"key":"aw=="}' $1:2379/v3/kv/range`,
  gRPC: "etcdctl --endpoints $1:2379 --dial-timeout=60s --command-timeout=60s get k",
};

for (const [protocol, call] of Object.entries(CALLS)) {
  Deno.test(
    `an open server warns once of another machine's ${protocol} client`,
    { ignore },
    async () => {
      const script = `set -e; ${SET_UP}
      call() { ${call} >/dev/null; }
      "$@" --storage=memory --allow-unauthenticated --listen-client-urls=http://0.0.0.0:2379 \
        --advertise-client-urls=http://192.0.2.1:2379 >log 2>&1 &
      trap 'kill $!; wait; grep -c "open access" log' EXIT
      until grep -q "serving client traffic" log; do kill -0 $!; sleep 0.1; done
      call 127.0.0.1; curl -s 192.0.2.1:2379/readyz >/dev/null
      grep -c "open access" log || true
      call 192.0.2.1; call 192.0.2.1`;
      const [command, ...args] = [...OWN_NETWORK, "sh", "-c", script, "sh", ...KVORUM];
      assertEquals(
        await run(command, args, { cwd: tempDirectory(), env: { no_proxy: "*" } }),
        "0\n1\n",
      );
    },
  );
}

Deno.test("a server that cannot enable authentication yet serves only its metrics", async () => {
  const path = `${tempDirectory()}/password`;
  Deno.writeTextFileSync(path, "a long password");
  await using cluster = new LocalCluster(3, [`--auth-root-password-file=${path}`]);
  const [member] = cluster.members;
  member.start();
  const textOf = (path, init?) =>
    fetch(member.clientUrl + path, init).then((it) => it.text(), String);
  await until(async () => (await textOf("/metrics")).includes("etcd_server_has_leader 0"));
  const read = { method: "POST", body: '{"key":"aw==","serializable":true}' };
  assertStringIncludes(await textOf("/v3/kv/range", read), "starting");
});
