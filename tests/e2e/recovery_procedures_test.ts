/** Runs the shell blocks of docs/operate/backup.md. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import fs from "node:fs";
import { gzipSync } from "node:zlib";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { BOOTSTRAP, machines, RESTART, runOn, shellBlock } from "./documented_commands.ts";

const procedure = (heading: string, index = 0) => shellBlock("operate/backup.md", heading, index);

Deno.test("backup.md: replace a member, then restore a backup", async () => {
  await using all = machines(3);
  const [n1, n2] = all;
  await runOn(all, BOOTSTRAP);
  for (const key of ["a", "b", "c"]) await n2.put(key);
  await n2.kill();
  n2.corrupt("a");
  await n2.run(RESTART);
  assertEquals((await n2.server.exited()).code, 1);
  assertStringIncludes(n2.server.lines.at(-1), "Corrupted data in n2.kvorum/log/log-000000000001");
  n2.env.KVORUM_ENDPOINTS = n1.url;
  await runOn([n2], procedure("Replace a member"));
  assertEquals(await n2.keys(), ["a", "b", "c"]);

  await n2.run("kvorum snapshot save saved");
  await n1.put("after the backup");
  for (const machine of all) {
    await machine.kill();
    await machine.run(`mv $NAME.kvorum old; cp ${n2.dir}/saved backup.snapshot`);
  }
  await runOn(all, procedure("Restore a backup"));
  await n1.put("d");
  for (const machine of all) assertEquals(await machine.keys(), ["a", "b", "c", "d"]);
});

for (const storage of ["file", "deno-kv"]) {
  Deno.test(`backup.md: recover a lost quorum on ${storage}`, async () => {
    await using all = machines(3);
    const [n1, n2, n3] = all;
    await runOn(all, `${BOOTSTRAP} --storage ${storage}`);
    for (const key of ["a", "b"]) await n1.put(key);
    await Promise.all(all.map((machine) => machine.kill()));
    await runOn([n1], procedure("Recover a lost quorum"));
    assertStringIncludes(await n1.server.line("forced a new"), "n3");
    await n1.put("c");

    // Old members that return neither join nor overwrite it.
    await n3.run(RESTART);
    await n3.server.line("cluster ID mismatch");
    await n3.kill();
    n2.env = { ...n2.env, KVORUM_ENDPOINTS: n1.url, CLUSTER: `n1=${n1.peerUrl},n2=${n2.peerUrl}` };
    await runOn([n2], procedure("Replace a member").replace(/^kvorum member remove.*\n/, ""));
    await n2.put("d");
    assertEquals(await n2.keys(), ["a", "b", "c", "d"]);

    // The forgotten flag drops no member, which could then not commit.
    await n1.kill();
    await runOn([n1], procedure("Recover a lost quorum"));
    await n1.server.line("has already acted");
    await n2.put("e");
    await n1.kill();
    await runOn([n1], RESTART);
    assertEquals(await n1.keys(), ["a", "b", "c", "d", "e"]);

    // After a start without the flag, it acts again.
    await Promise.all([n1.kill(), n2.kill()]);
    await runOn([n1], procedure("Recover a lost quorum"));
    assertStringIncludes(await n1.server.line("forced a new"), "n2");
  });
}

for (const [index, origin] of ["bootstrapped", "joined"].entries()) {
  Deno.test(`backup.md: recover a secure cluster from a member that ${origin} it`, async () => {
    await using all = machines(2, "https");
    const [n1, n2] = all;
    const listen = "--name $NAME --listen-peer-urls https://$HOST:2380 " +
      "--listen-client-urls https://$HOST:2379";
    const join = async (newcomer, member) => {
      const invitation = await member.run("kvorum invite $NAME.kvorum");
      const command = `${/kvorum serve --join \S+/.exec(invitation)[0]} ${listen}`;
      await runOn([newcomer], command);
      await newcomer.server.line("promoted to voting member");
      return command;
    };
    const bootstrap = `kvorum serve --secure ${listen}`;
    await runOn([n1], bootstrap);
    const passwordFile = `${n1.dir}/n1.kvorum/secure/root-password`;
    await until(() => fs.existsSync(passwordFile));
    await n1.run("cp n1.kvorum/secure/ca.pem .");
    for (const { env } of all) {
      env.KVORUM_CACERT = `${n1.dir}/ca.pem`;
      env.KVORUM_USER = `root:${Deno.readTextFileSync(passwordFile)}`;
    }
    const usualCommands = [bootstrap, await join(n2, n1)];
    await n1.run("kvorum put a kept");
    await Promise.all(all.map((machine) => machine.kill()));

    const [survivor, lost] = [all[index], all[1 - index]];
    await lost.run("rm -r $NAME.kvorum");
    const recover = procedure("Recover a secure cluster");
    await runOn([survivor], recover);
    assertStringIncludes(await survivor.server.line("forced a new"), lost.name);
    await survivor.run("kvorum put b new");
    for (const restart of [recover.replace(" --force-new-cluster", ""), usualCommands[index]]) {
      await survivor.kill();
      await runOn([survivor], restart);
    }
    await join(lost, survivor);
    assertEquals(await lost.run("kvorum get a z --print-value-only"), "kept\nnew\n");
  });
}

Deno.test("backup.md: salvage a log", async () => {
  await using all = machines(1);
  const [n1] = all;
  await runOn(all, BOOTSTRAP);
  for (const key of ["a", "b", "c"]) await n1.put(key);
  await n1.kill();
  n1.corrupt("c");
  assertStringIncludes(
    await n1.run("kvorum data n1.kvorum", 1),
    "the log is corrupted after entry",
  );
  await runOn(all, `${procedure("Salvage a log")}${RESTART}`);
  assertEquals(await n1.keys(), ["a", "b"]);
});

Deno.test("backup.md: salvage a copy of a running member", async () => {
  await using all = machines(1);
  const [n1] = all;
  await runOn(all, BOOTSTRAP);
  await n1.put("a");
  await n1.run("cp -a n1.kvorum copy");
  await n1.put("b");
  await n1.kill();
  await n1.run("cp n1.kvorum/log/watermark copy/log; rm -r n1.kvorum; mv copy n1.kvorum");
  const report = await n1.run("kvorum data n1.kvorum", 1);
  assertStringIncludes(report, "copied while the member was running");
  assertStringIncludes(report, "--snapshot FILE");
  await runOn(all, `${procedure("Salvage a log")}${RESTART}`);
  assertEquals(await n1.keys(), ["a"]);
});

Deno.test("backup.md: move a data directory", { ignore: lacks("rsync") }, async () => {
  await using all = machines(1);
  const [n1] = all;
  await runOn(all, BOOTSTRAP);
  const [firstCopy, ...rest] = procedure("Move a data directory").split("\n");
  await n1.put("a");
  await n1.run(firstCopy);
  await n1.put("b");
  n1.env.PID = `${n1.server.pid}`;
  await runOn(all, rest.join("\n"));
  assertEquals(await n1.keys(), ["a", "b"]);
});

for (const count of [1, 3]) {
  Deno.test(`backup.md: restore a secure cluster to ${count} members`, async () => {
    await using before = machines(1, "https");
    const [old] = before;
    const serve = /kvorum serve.*/s.exec(procedure("Restore a secure cluster"))[0];
    await runOn(before, serve);
    const secure = `${old.dir}/n1.kvorum/secure`;
    await until(() => fs.existsSync(`${secure}/root-password`));
    const password = Deno.readTextFileSync(`${secure}/root-password`);
    const login = { KVORUM_CACERT: `${secure}/ca.pem`, KVORUM_USER: `root:${password}` };
    Object.assign(old.env, login);
    await old.run("kvorum put a kept\nkvorum snapshot save backup.snapshot");
    await old.kill();

    await using all = machines(count, "https");
    for (const machine of all) {
      await machine.run(
        `cp ${old.dir}/backup.snapshot .; mkdir saved-ca; cp ${secure}/ca*.pem saved-ca`,
      );
      Object.assign(machine.env, login);
    }
    await runOn(all, procedure("Restore a secure cluster"));
    assertEquals(await all.at(-1).run("kvorum get a --print-value-only"), "kept\n");
    if (count > 1) return;

    const [n1] = all;
    await n1.kill();
    await n1.run("rm -r n1.kvorum");
    const plain = "kvorum snapshot restore backup.snapshot --name n1";
    assertStringIncludes(await n1.run(plain), "restore again with --secure --ca-dir");
    await runOn(all, serve);
    await n1.server.line("creating a new certificate authority for existing data");
  });
}

Deno.test("backup.md: recover a lost quorum at a new address, and never from an empty directory", async () => {
  await using all = machines(4);
  const [n1, n2, moved, added] = all;
  for (const { env } of all) env.CLUSTER = `n1=${n1.peerUrl},n2=${n2.peerUrl}`;
  await runOn([n1, n2], BOOTSTRAP);
  await n1.put("a");
  await Promise.all([n1.kill(), n2.kill()]);

  await moved.run(procedure("Recover a lost quorum"));
  assertEquals((await moved.server.exited()).code, 1);
  assertStringIncludes(moved.server.lines.at(-1), "--force-new-cluster found no member data");
  assertEquals(fs.readdirSync(moved.dir), []);

  await moved.run(`mv ${n1.dir}/n1.kvorum n3.kvorum`);
  await runOn([moved], procedure("Recover a lost quorum"));
  await until(async () => (await moved.run("kvorum member list")).includes("n3"));
  Object.assign(added.env, {
    KVORUM_ENDPOINTS: moved.url,
    CLUSTER: `n3=${moved.peerUrl},n4=${added.peerUrl}`,
  });
  await runOn([added], procedure("Replace a member").split("\n").slice(2).join("\n"));
  await added.put("b");
  assertEquals(await added.keys(), ["a", "b"]);
});

Deno.test("backup.md: back up without a quorum, and restore the file gzipped", async () => {
  await using all = machines(2);
  const [n1] = all;
  await runOn(all, BOOTSTRAP);
  await n1.put("a");
  await n1.run("kvorum user add root --new-user-password secret\nkvorum auth enable");
  await Promise.all(all.map((machine) => machine.kill()));
  await n1.run(procedure("Back up without a quorum"));
  const path = `${n1.dir}/backup.snapshot`;
  fs.writeFileSync(path, gzipSync(fs.readFileSync(path)));
  await n1.run("rm -r n1.kvorum");
  n1.env.CLUSTER = `n1=${n1.peerUrl}`;
  await runOn([n1], procedure("Restore a backup"));
  assertEquals(await n1.run("kvorum get a --print-value-only --user root:secret"), "<a>\n");
});

Deno.test("backup.md: recover from a full disk drops the history and keeps the keys", async () => {
  await using all = machines(1);
  const [n1] = all;
  await runOn(all, BOOTSTRAP);
  const large = { key: btoa("large"), value: btoa("x".repeat(500_000)) };
  for (let i = 0; i < 20; i++) assert(await n1.server.call("/v3/kv/put", large));
  await n1.kill();
  n1.env.OTHER = tempDirectory();
  await n1.run(procedure("Recover from a full disk") + procedure("Recover from a full disk", 1));
  const log = `${n1.dir}/n1.kvorum/log`;
  const snapshotBytes = fs.readdirSync(log).filter((name) => name.endsWith(".obj"))
    .reduce((sum, name) => sum + fs.statSync(`${log}/${name}`).size, 0);
  assert(snapshotBytes < 1_000_000, `${snapshotBytes} bytes for one value of 500 kB`);
  await runOn(all, RESTART);
  assertEquals(await n1.keys(), ["large"]);
});
