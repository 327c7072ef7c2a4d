/**
 * What the installed command does with arguments and files, on each runtime behind the launcher.
 */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { generateIdentity, identityToRecipient } from "age-encryption";
import fs from "node:fs";
import { type Machine, machines, RESTART, runOn } from "../e2e/documented_commands.ts";
import { runtimesIgnored } from "../runtimes/runtimes.ts";
import { until } from "../support/until.ts";
import { installedEnvironment } from "./installed.ts";

const EXPORTED = '{"prefix":"a","keys":[\n{"key":"a","value":"<a>"}\n]}\n';
const NOT_UTF8 = "kvorum: Argument 2 is not valid UTF-8";

for (const runtime of ["deno", "node", "bun"] as const) {
  Deno.test(`the installed command on ${runtime}`, { ignore: runtimesIgnored }, async (t) => {
    await using all = machines(1);
    const [machine] = all;
    Object.assign(machine.env, await installedEnvironment(runtime));
    await runOn(all, RESTART);
    await machine.put("a");
    await t.step("writes to links, pipes and standard output", () => writesOutputs(machine));
    await t.step("waits for a slow reader", () => waitsForReader(machine));
    await t.step("changes no argument", () => keepsArguments(machine));
    await t.step("reads --identity from a pipe", () => readsIdentity(machine));
    await t.step("reads --config-file from a descriptor", () => readsConfig(machine));
  });
}

async function writesOutputs(machine: Machine): Promise<void> {
  const { dir } = machine;
  const run = (line: string, code = 0) => machine.run(`set -o pipefail; ${line}`, code);
  const read = (name: string) => fs.readFileSync(`${dir}/${name}`, "latin1");
  await run("mkdir real; ln -s real/target link; ln -s link chain; ln -s /dev/stdout out");
  await run(`mkfifo pipe; kvorum snapshot save plain`);

  assertMatch(await run("kvorum snapshot save - 2>log | kvorum snapshot status -"), /^keys +1$/m);
  assertMatch(read("log"), /^Saved \d+ bytes/);
  const commands = [
    ["snapshot save", read("plain").length],
    ["export a", EXPORTED.length],
  ] as const;
  for (const [command, length] of commands) {
    for (
      const line of [
        // The first write finds the link dangling, and the second one replaces its target.
        `kvorum ${command} chain && cp real/target copy`,
        `kvorum ${command} /dev/stdout | cat > copy`,
        `kvorum ${command} out > copy`,
        `kvorum ${command} pipe & cat pipe > copy; wait $!`,
        // bash passes descriptor 63 for `>(cat)`, and zsh a low one, which the launcher must keep.
        `kvorum ${command} /dev/fd/4 4>&1 >/dev/null | cat > copy`,
      ]
    ) {
      await run(`rm -f copy; ${line}`);
      assertEquals(read("copy").length, length, line);
    }
  }
  assertEquals(read("copy"), EXPORTED);
  assert(["link", "chain", "out"].every((name) => fs.lstatSync(`${dir}/${name}`).isSymbolicLink()));
  assert(fs.lstatSync(`${dir}/pipe`).isFIFO());
  assertEquals(fs.readdirSync(`${dir}/real`), ["target"]);
  // The runtime has pipes of its own among the descriptors that the shell did not open.
  assertStringIncludes(await run("kvorum export a /dev/fd/7 2>&1 7>&-", 1), "Cannot write");
  assertStringIncludes(await run("kvorum export a real 2>&1", 1), "it is a directory");
  assertStringIncludes(await run("kvorum snapshot save - 2>&1 >/dev/full", 1), "no space left");
  assertStringIncludes(await run("kvorum kv export shop pipe 2>&1", 1), "must be a regular file");
}

async function waitsForReader(machine: Machine): Promise<void> {
  const large = { key: btoa("large"), value: btoa("x".repeat(500_000)) };
  assert(await machine.server.call("/v3/kv/put", large));
  await machine.run("kvorum export large expected");
  // The pause starts at the first byte, and lets the pipe fill up.
  const slowly = "{ dd bs=1 count=1 2>/dev/null; sleep 0.3; cat; }";
  for (
    const line of [
      `kvorum export large | ${slowly}`,
      `kvorum export large pipe >/dev/null & ${slowly} < pipe`,
    ]
  ) await machine.run(`{ ${line}; } | cmp - expected`);
  await machine.run("kvorum del large");
}

async function readsIdentity(machine: Machine): Promise<void> {
  const identity = await generateIdentity();
  await machine.run(`kvorum snapshot backup b --recipient ${await identityToRecipient(identity)}`);
  for (
    const line of [
      `echo ${identity} | kvorum snapshot status b --identity /dev/stdin`,
      `kvorum snapshot status b --identity <(echo ${identity})`,
    ]
  ) assertMatch(await machine.run(line), /^revision +\d+$/m);
}

async function readsConfig(machine: Machine): Promise<void> {
  await machine.run("echo 'log-level: loud' > config");
  const comments = (bytes: number) => `printf '#%${bytes}s\\n' ''`;
  for (
    const line of [
      "kvorum serve\t--config-file /dev/fd/3 3<config",
      "kvorum serve\t--config-file=<(cat config)",
      "cat config | ETCD_CONFIG_FILE=/dev/stdin kvorum serve",
      `{ ${comments(400_000)}; cat config; } | kvorum serve\t--config-file /dev/stdin`,
    ]
  ) {
    // The server has read the file if it rejects this value.
    assertStringIncludes(await machine.run(`${line} 2>&1`, 1), "loud", line);
  }
  const tooLarge = `${comments(3_000_000)} | kvorum serve\t--config-file /dev/stdin 2>&1`;
  assertStringIncludes(await machine.run(tooLarge, 1), "512 KiB");
}

async function keepsArguments(machine: Machine): Promise<void> {
  for (const key of ["M\\xf6ller", "M\\xfcller"]) {
    assertStringIncludes(await machine.run(`kvorum put $'${key}' v 2>&1`, 1), NOT_UTF8);
  }
  assertStringIncludes(await machine.run("kvorum serve\t$'--name=\\xfc' 2>&1", 1), NOT_UTF8);
  await machine.run(`printf '\\nput M\\374ller v\\n' | kvorum txn`, 1);
  // The character may stand for other bytes.
  const typed = "kvorum put $'M\\xef\\xbf\\xbdller' v";
  assertStringIncludes(await machine.run(`${typed} 2>&1`, 1), NOT_UTF8);
  const underLock =
    `KVORUM_UTF8_ARGUMENTS=1 kvorum lock $'\\xef\\xbf\\xbd' -- bash -c "kvorum put \\$'\\xfc' v" 2>&1`;
  assertStringIncludes(await machine.run(underLock, 1), NOT_UTF8);
  assertEquals(await machine.keys(), ["a"]);

  await machine.run(`KVORUM_UTF8_ARGUMENTS=1 ${typed}`);
  await machine.run(`printf '\\n%s\\n' 'put "M\\xfcller" v' | kvorum txn`);
  assertEquals(await machine.keys(), ["M\xef\xbf\xbdller", "M\xfcller", "a"]);

  await machine.kill();
  Object.assign(machine.env, { KVORUM_UTF8_ARGUMENTS: "1" });
  await runOn([machine], `${RESTART} --data-dir $'\\xef\\xbf\\xbd'`);
  await until(() => fs.existsSync(`${machine.dir}/\uFFFD`));
}
