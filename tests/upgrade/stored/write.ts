/**
 * Lets releases write the data that the gate opens: `deno task stored:write VERSION...`. Run it
 * once for a new release. It is a test, because the helpers clean up when a test ends.
 */
import { cpSync } from "node:fs";
import { LocalCluster } from "../../support/local_cluster.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { contentsOf, fill, FLAGS, metricsOf, saveBackup, STORAGES } from "../member_data.ts";
import { cachedRelease, RELEASES } from "../releases.ts";
import { HOSTS } from "../serverless_hosts.ts";
import { archive } from "./archive.ts";

for (const version of Deno.args) {
  Deno.test(`${version} writes its data`, async () => {
    const { root, program } = await cachedRelease(RELEASES[version]);
    const folder = tempDirectory();
    const expected = { backup: await saveBackup(version, `${folder}/backup`) };
    for (const storage of STORAGES) {
      await using cluster = new LocalCluster(1, FLAGS, [...program, "--storage", storage]);
      await cluster.start();
      const [member] = cluster.members;
      await fill(member);
      expected[storage] = await contentsOf(member);
      expected[`${storage} metrics`] = [...await metricsOf(member)];
      await member.end("SIGKILL");
      cpSync(cluster.dataDir(member), `${folder}/${storage}`, { recursive: true });
    }
    for (const { name, open } of HOSTS.filter(({ versions }) => versions.includes(version))) {
      await using host = await open();
      expected[name] = JSON.parse(await host.run(root, "fill", "first", "")).result;
      await host.save(`${folder}/${name}`);
    }
    await archive(version, folder, expected);
  });
}
