/** `serve` beside its own backups, after the loss of its data. */
import { assertEquals, assertRejects } from "@std/assert";
import fs from "node:fs";
import { CommandError } from "../../../../src/base/command_error.ts";
import { connect } from "../../../../src/client/mod.ts";
import { planOf } from "../../../../src/host/backups/plan.ts";
import { ctl } from "../../../../src/server/cli/ctl.ts";
import { directoryBackups } from "../../../../src/server/serve/backups/mod.ts";
import { serve } from "../../../../src/server/serve/serve.ts";
import { deleteEarlierClusters } from "../../../host/backups/earlier_clusters.ts";
import { freePorts } from "../../../support/free_ports.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { until } from "../../../support/until.ts";
import { FakeTerminal } from "../../cli/fake_terminal.ts";

/** Serves until its first backup, counts that run in a key, and returns the count. */
async function countRun(flags: string[], backups: string): Promise<number> {
  const [clientUrl, peerUrl] = freePorts(2).map((port) => `http://127.0.0.1:${port}`);
  const args = [...flags, "--backup", backups, "--listen-client-urls", clientUrl];
  args.push("--log-outputs", `${tempDirectory()}/log`);
  if (flags[0] !== "--backend") args.push("--listen-peer-urls", peerUrl);
  const backupCount = async () => (await directoryBackups(backups).list()).length;
  const countBefore = await backupCount();
  const stop = new AbortController();
  const exited = serve(args, () => undefined, stop.signal);
  let hasExited = false;
  Promise.allSettled([exited]).then(() => hasExited = true);
  await until(async () => hasExited || await backupCount() > countBefore);
  if (hasExited) await exited;
  await using client = connect(clientUrl, { deadlineMs: 60_000 });
  const { value } = await client.increment("runs");
  await client.close();
  stop.abort();
  assertEquals(await exited, 0);
  return value;
}

const HOSTS = {
  "a lone member": (dir: string) => ["--data-dir", dir],
  "an instance": (dir: string) => ["--backend", `sqlite:${dir}/app.db`],
};

for (const [host, flagsOf] of Object.entries(HOSTS)) {
  Deno.test(`serve() of ${host} backs up at its end, and starts empty only without backups`, async () => {
    const backups = tempDirectory();
    for (let run = 1; run <= 3; run++) {
      const dir = tempDirectory();
      if (run > 1) {
        await assertRejects(
          () => countRun(flagsOf(dir), backups),
          CommandError,
          "Restore a backup",
        );
      }
      const code = await ctl(["snapshot", "restore", backups, ...flagsOf(dir)], new FakeTerminal());
      assertEquals(code, run === 1 ? 1 : 0);
      assertEquals(await countRun(flagsOf(dir), backups), run);
      await deleteEarlierClusters(backups);
    }
  });
}

Deno.test("serve() of a lone member leaves nothing behind if it cannot list its backups", async () => {
  const dir = tempDirectory();
  const backup = directoryBackups(tempDirectory());
  planOf(backup)!.objectToNewStore = () => Promise.reject(new Error("the listing failed"));
  const [clientPort, peerPort] = freePorts(2);
  const args = ["--data-dir", dir, "--log-outputs", `${tempDirectory()}/log`];
  // The certificate of --auto-tls would be in the data directory too.
  args.push("--auto-tls", "--listen-client-urls", `https://127.0.0.1:${clientPort}`);
  args.push("--listen-peer-urls", `http://127.0.0.1:${peerPort}`);
  await assertRejects(
    () => serve(args, () => undefined, new AbortController().signal, { backup }),
    CommandError,
    "the listing failed",
  );
  assertEquals(fs.readdirSync(dir), []);
});

Deno.test("serve() in memory starts empty beside its backups", async () => {
  const backups = tempDirectory();
  for (let run = 0; run < 2; run++) {
    assertEquals(await countRun(["--storage", "memory"], backups), 1);
  }
});
