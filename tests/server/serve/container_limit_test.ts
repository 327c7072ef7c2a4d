import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { freePorts } from "../../support/free_ports.ts";
import { canMount, OWN_MOUNTS } from "../../support/own_mounts.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const LIMIT_BYTES = 536_870_912;
/**
 * Covers the control groups, in a private namespace, with files that show a limit in both versions.
 */
const SHOW_LIMIT = `mount -t tmpfs tmpfs /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir memory &&
  echo ${LIMIT_BYTES} | tee memory.max > memory/memory.limit_in_bytes && cd "$0" && exec "$@"`;

Deno.test({
  name: "a sandboxed member learns its memory limit with the permissions of the container image",
  ignore: !canMount,
}, async () => {
  const containerfile = await Deno.readTextFile(`${ROOT}deploy/Containerfile`);
  const permissions = JSON.parse(/^ENTRYPOINT (.*)/m.exec(containerfile)![1])
    .filter((flag) => flag.startsWith("--allow-"));
  assertEquals(permissions.includes("--allow-all"), false);
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const [command, ...args] = [
    ...[...OWN_MOUNTS, "sh", "-c", SHOW_LIMIT, tempDirectory()],
    ...[Deno.execPath(), "run", "--no-prompt", ...permissions, `${ROOT}src/server/confined.ts`],
    ...["serve", `--listen-client-urls=${client}`, `--advertise-client-urls=${client}`],
    `--listen-peer-urls=${peer}`,
  ];
  await using child = new Deno.Command(command, { args, stdin: "null", stderr: "piped" }).spawn();
  let log = "";
  for await (const text of child.stderr.pipeThrough(new TextDecoderStream())) {
    const wasReady = log.includes("ready to serve");
    log += text;
    if (!wasReady && log.includes("ready to serve")) child.kill("SIGTERM");
  }
  assertEquals(Number(/"memory-limit-bytes":(\d+)/.exec(log)?.[1]), LIMIT_BYTES, log);
});
