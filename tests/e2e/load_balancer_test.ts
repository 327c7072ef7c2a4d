/** The manual's load balancers, in front of three real members. */
import { assertEquals } from "@std/assert";
import { connect, lock } from "../../src/client/mod.ts";
import { freePorts } from "../support/free_ports.ts";
import { runHaproxy } from "../support/haproxy.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { sleep } from "../support/sleep.ts";
import { until } from "../support/until.ts";
import { runNginx } from "./nginx.ts";

const GUIDE = new URL("../../docs/operate/reverse_proxy.md", import.meta.url);
const MEMBER_COUNT = 3;

/** Starts a cluster, and the manual's block for a balancer with the addresses of this machine. */
async function start(balancer: "haproxy" | "nginx") {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(new LocalCluster(MEMBER_COUNT));
  await cluster.start();
  const [port] = freePorts(1);
  const section = Deno.readTextFileSync(GUIDE).split("## A load balancer")[1];
  const config = section.split(`\`\`\`${balancer}\n`)[1].split("```")[0]
    .replace(/(bind|listen) :?2379/, `$1 127.0.0.1:${port}`)
    .replace(/10\.0\.0\.(\d):2379/g, (_, n) => new URL(cluster.members[n - 1].clientUrl).host);
  if (balancer === "haproxy") stack.use(await runHaproxy(config, port));
  else stack.use(await runNginx(`error_log stderr crit; ${config}`));
  const url = `http://127.0.0.1:${port}`;
  const clients = cluster.members.map(() => stack.use(connect(url)));

  /** Sends a few rounds of requests. Counts the members that respond, and the failures. */
  async function survey() {
    const memberIds = new Set();
    let failureCount = 0;
    for (let i = 0; i < 4 * MEMBER_COUNT; i++) {
      const init = { method: "POST", body: "{}", signal: AbortSignal.timeout(5_000) };
      const [result] = await Promise.allSettled([
        fetch(`${url}/v3/maintenance/status`, init).then((response) => response.json()),
      ]);
      if (result.value?.header) memberIds.add(result.value.header.member_id);
      else failureCount++;
    }
    return { memberCount: memberIds.size, failureCount };
  }

  /** Runs `fault` while each client holds a lock, and checks that all keep theirs. */
  async function assertKeepsLocks(fault: () => Promise<void>, index = 0) {
    const client = clients[index];
    if (client === undefined) return await fault();
    await lock(client, `lock/${index}`, async ({ signal }) => {
      await assertKeepsLocks(fault, index + 1);
      await client.put("k", "");
      assertEquals(signal.aborted, false);
    });
  }
  return Object.assign(stack.move(), { cluster, survey, assertKeepsLocks });
}

for (const balancer of ["haproxy", "nginx"] as const) {
  Deno.test(`A quick rolling restart behind the manual's ${balancer} costs no lock`, {
    ignore: lacks(balancer),
  }, async () => {
    await using it = await start(balancer);
    await it.assertKeepsLocks(async () => {
      for (const member of it.cluster.members) {
        await member.end("SIGTERM");
        assertEquals((await it.survey()).failureCount, 0);
        const lineCount = member.lines.length;
        member.start();
        await member.line("serving client traffic", lineCount);
        // HAProxy waits for its next probe, whereas nginx must use the member at once.
        if (balancer === "haproxy") {
          await until(async () => (await it.survey()).memberCount === MEMBER_COUNT);
        } else assertEquals((await it.survey()).memberCount, MEMBER_COUNT);
      }
    });
  });
}

Deno.test("A frozen leader behind the manual's haproxy costs no lock", {
  ignore: lacks("haproxy"),
}, async () => {
  await using it = await start("haproxy");
  await it.assertKeepsLocks(async () => {
    Deno.kill((await it.cluster.leader()).pid, "SIGSTOP");
    await until(async () => (await it.survey()).failureCount === 0);
    // Longer than the locks' TTL.
    await sleep(11_000);
  });
});
