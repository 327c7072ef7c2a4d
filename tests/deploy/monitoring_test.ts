import { assert, assertEquals, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { parse } from "yaml";
import { connect, databaseCreate, databaseUrl, memberList } from "../../src/client/mod.ts";
import { ADVICE } from "../../src/server/serve/monitoring/diagnose.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const ALERTS = `${ROOT}deploy/alerts.yaml`;
const rules = parse(Deno.readTextFileSync(ALERTS)).groups[0].rules;
const { panels } = JSON.parse(Deno.readTextFileSync(`${ROOT}deploy/grafana.json`));
const queries: string[] = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));

async function run(command: string, ...args: string[]): Promise<void> {
  const { success, stdout, stderr } = await new Deno.Command(command, { args }).output();
  assert(success, new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr));
}

const FSYNC = "etcd_disk_wal_fsync_duration_seconds_bucket";
/** One sample per minute from member `a` of a healthy cluster. Member `b` always has the same. */
const HEALTHY = {
  up: "1x20",
  'kvorum_voter_connected voter="c"': "1x20",
  etcd_server_has_leader: "1x20",
  etcd_server_proposals_committed_total: "0+100x20",
  etcd_server_proposals_applied_total: "0+100x20",
  etcd_server_leader_changes_seen_total: "1x20",
  etcd_mvcc_db_total_size_in_bytes: "79x20",
  etcd_server_quota_backend_bytes: "100x20",
  kvorum_disk_pending_write_seconds: "0.01x20",
  kvorum_memory_limit_used_ratio: "0.79x20",
  kvorum_backup_age_seconds: "7200x20",
  kvorum_backup_interval_seconds: "3600x20",
  kvorum_backup_failing: "0x20",
  // A new certificate that lasts one day.
  kvorum_certificate_expiry_timestamp_seconds: "86400x20",
  kvorum_certificate_renewal_due_timestamp_seconds: "77760x20",
  [`${FSYNC} le="0.256"`]: "0+100x20",
  [`${FSYNC} le="2.048"`]: "0+100x20",
  [`${FSYNC} le="+Inf"`]: "0+100x20",
};
const AWAY = { 'kvorum_voter_connected voter="c"': "0x20" };
/** The alerts that must fire, and no others, when `a` and `b` differ like this. */
const FAULTS: [alerts: string[], a: object, b?: object][] = [
  [[], {}],
  [["NoQuorum"], { etcd_server_has_leader: "0x20" }, { etcd_server_has_leader: "0x20" }],
  [["MemberDown"], { up: "0x20" }],
  [["MemberDown", "ClusterDown"], { up: "0x20" }, { up: "0x20" }],
  [[], AWAY],
  [["VoterAway"], AWAY, AWAY],
  [["MemberIsolated"], { etcd_server_has_leader: "0x20" }],
  [["MemberLagging"], { etcd_server_proposals_applied_total: "0x20" }],
  [["LeaderUnstable"], { etcd_server_leader_changes_seen_total: "0+1x20" }],
  [["QuotaHigh"], { etcd_mvcc_db_total_size_in_bytes: "80x20" }],
  [["QuotaFull"], { 'etcd_debugging_server_alarms alarm_type="NOSPACE"': "1x20" }],
  [["MemoryHigh"], { kvorum_memory_limit_used_ratio: "0.8x20" }],
  [["Corruption"], { 'etcd_debugging_server_alarms alarm_type="CORRUPT"': "1x20" }],
  [["DiskSlow"], { [`${FSYNC} le="0.256"`]: "0+50x20" }],
  [["DiskHung"], { kvorum_disk_pending_write_seconds: "5+60x20" }],
  [["BackupOverdue"], { kvorum_backup_age_seconds: "7201x20" }],
  [["BackupOverdue"], { kvorum_backup_age_seconds: Array(20).fill("+Inf").join(" ") }],
  [["BackupFailing"], { 'kvorum_backup_failing error="permission denied"': "1x20" }],
  [["CertificateExpiring"], { kvorum_certificate_renewal_due_timestamp_seconds: "60x20" }],
];

Deno.test(
  "promtool accepts the alert rules and the Grafana queries, and each alert fires for its fault",
  {
    ignore: lacks("promtool"),
  },
  async () => {
    const series = (instance: string, changes = {}) =>
      Object.entries({ ...HEALTHY, ...changes }).map(([key, values]) => {
        const [name, ...labels] = key.split(" ");
        return {
          series: `${name}{${['job="kvorum"', `instance="${instance}"`, ...labels]}}`,
          values,
        };
      });
    const tests = FAULTS.map(([alerts, a, b]) => ({
      interval: "1m",
      input_series: [...series("a", a), ...series("b", b)],
      promql_expr_test: [{
        expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: "15m",
        exp_samples: alerts.map((name) => ({ labels: `{alertname="Kvorum${name}"}`, value: 1 })),
      }],
    }));
    const records = queries.map((query, i) => ({
      record: `panel:${i}`,
      expr: query.replaceAll("$__rate_interval", "5m"),
    }));
    const directory = tempDirectory();
    const write = (name: string, content: object) => {
      Deno.writeTextFileSync(`${directory}/${name}`, JSON.stringify(content));
      return `${directory}/${name}`;
    };
    const grafana = write("panels.yaml", { groups: [{ name: "panels", rules: records }] });
    await run("promtool", "check", "rules", ALERTS, grafana);
    await run("promtool", "test", "rules", write("test.yaml", { rule_files: [ALERTS], tests }));
    assertEquals(
      new Set(FAULTS.flatMap(([alerts]) => alerts.map((name) => `Kvorum${name}`))),
      new Set(rules.map(({ alert }) => alert)),
    );
  },
);

Deno.test("docs/operate/monitoring.md covers every kind of problem", async () => {
  const page = await Deno.readTextFile(`${ROOT}docs/operate/monitoring.md`);
  const kinds = [...Object.keys(ADVICE), ...rules.map(({ labels }) => labels.problem)];
  assertEquals(kinds.filter((kind) => !page.includes(`| \`${kind}\``)), []);
});

/** Further metrics that the alerts and dashboards of etcd's contrib/mixin read. */
const MIXIN = [
  "etcd_disk_backend_commit_duration_seconds_bucket",
  "etcd_mvcc_db_total_size_in_use_in_bytes",
  "etcd_network_client_grpc_received_bytes_total",
  "etcd_network_client_grpc_sent_bytes_total",
  "etcd_network_peer_received_bytes_total",
  "etcd_network_peer_sent_bytes_total",
  "etcd_server_proposals_failed_total",
  "etcd_server_proposals_pending",
];

Deno.test("the monitored metrics exist and count events", {
  ignore: lacks("etcdctl"),
}, async (t) => {
  await using cluster = new LocalCluster(3, ["--warning-unary-request-duration", "1ms"]);
  await cluster.start();
  const leader = await cluster.leader();
  const url = leader.clientUrl;
  await using client = connect(url);
  const scrape = async () => await (await fetch(`${url}/metrics`)).text();
  /** The sum of the samples of a metric whose labels contain `labels`. */
  const sum = (text: string, name: string, labels = "") =>
    text.split("\n").filter((line) => line.split(/[{ ]/)[0] === name && line.includes(labels))
      .reduce((total, line) => total + Number(line.split(" ").at(-1)), 0);

  const large = "x".repeat(50_000);
  const { token } = await databaseCreate(client, "db");
  const kv = `const kv = await Deno.openKv("${databaseUrl(url, "db")}");
    await kv.set(["k"], "x".repeat(50_000)); await kv.get(["k"]); kv.close();`;
  const protocols = {
    gRPC: async () => {
      await run("etcdctl", "--endpoints", url, "put", "k", large);
      await run("etcdctl", "--endpoints", url, "get", "k");
    },
    JSON: async () => {
      await leader.call("/v3/kv/put", { key: btoa("k"), value: btoa(large) });
      await leader.call("/v3/kv/range", { key: btoa("k") });
    },
    WebSocket: async () => {
      await client.put("k", large);
      await client.get("k");
    },
    "KV Connect": () =>
      run("env", `DENO_KV_ACCESS_TOKEN=${token}`, Deno.execPath(), "eval", "--unstable-kv", kv),
  };
  for (const [protocol, writeAndRead] of Object.entries(protocols)) {
    await t.step(`for a write and a read over ${protocol}`, async () => {
      const before = await scrape();
      await writeAndRead();
      const after = await scrape();
      const growth = (name: string, labels = "") =>
        sum(after, name, labels) - sum(before, name, labels);
      const method = `grpc_method="${protocol === "KV Connect" ? "AtomicWrite" : "Put"}"`;
      assertEquals(
        [
          growth("grpc_server_started_total", method),
          growth("grpc_server_handled_total", `grpc_code="OK",${method}`),
          growth("grpc_server_handling_seconds_count", method),
        ],
        [1, 1, 1],
      );
      assert(growth("etcd_network_client_grpc_received_bytes_total") > large.length);
      assert(growth("etcd_network_client_grpc_sent_bytes_total") > large.length + before.length);
      assert(growth("etcd_disk_backend_commit_duration_seconds_count") > 0);
    });
  }

  await t.step("for failed requests and open watches", async () => {
    assertEquals(await leader.call("/v3/kv/put", {}), null);
    const failed = 'grpc_code="InvalidArgument",grpc_method="Put"';
    assertEquals(sum(await scrape(), "grpc_server_handled_total", failed), 1);
    const openCount = async () => {
      const [text, service] = [await scrape(), "etcdserverpb.Watch"];
      return sum(text, "grpc_server_started_total", service) -
        sum(text, "grpc_server_handled_total", service);
    };
    const watch = client.watch("k");
    await until(async () => await openCount() === 1);
    await watch.close();
    await until(async () => await openCount() === 0);
  });

  await t.step("for peers", async () => {
    const follower = cluster.members.find((member) => member !== leader)!;
    const { id } = (await memberList(client)).find(({ name }) => name === follower.name)!;
    const value = async (name: string) => sum(await scrape(), name, `To="${id.toString(16)}"`);
    await until(async () => await value("etcd_network_peer_round_trip_time_seconds_count") > 0);
    const failures = await value("etcd_network_peer_sent_failures_total");
    await follower.end("SIGKILL");
    await until(async () => await value("etcd_network_peer_sent_failures_total") > failures);
  });

  await t.step("for every rule and panel", async () => {
    const text = await scrape();
    const used = [...queries, ...rules.map(({ expr }) => expr)].join()
      .match(/\b(?:etcd|grpc_server|kvorum|process)_\w+/g)!;
    const isDeclared = (name: string) => text.includes(`# TYPE ${name.replace(/_bucket$/, "")} `);
    assertEquals([...used, ...MIXIN].filter((name) => !isDeclared(name)), []);
  });

  await t.step("and slow requests are logged without their data", async () => {
    await client.put("private-key", "private".repeat(200_000));
    const line = await leader.line('"msg":"slow request","method":"/etcdserverpb.KV/Put"');
    assertMatch(line, /"took":"\d+ms","expected-duration":"1ms","remote":"127.0.0.1","code":"OK"/);
    assert(!leader.lines.some((line) => line.includes("private")));
  });
});
