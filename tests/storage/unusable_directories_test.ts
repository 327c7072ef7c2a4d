/**
 * Storage on full, read-only and inaccessible directories. The tests probe for user namespaces, and
 * are skipped without them.
 */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { fileURLToPath } from "node:url";
import { openDenoKvLogStore } from "../../src/storage/deno_kv/deno_kv_log_store.ts";
import { StorageError } from "../../src/storage/errors.ts";
import { fileLogStore } from "../../src/storage/file/file_log_store.ts";
import type { BoundedRun } from "./bounded_writer.ts";
import { canMount, isAllowed, OWN_MOUNTS } from "../support/own_mounts.ts";
import { tempDirectory } from "../support/temp_directory.ts";

const WRITER = fileURLToPath(new URL("bounded_writer.ts", import.meta.url));
const RUN = `"${Deno.execPath()}" run -A --unstable-kv --no-check "${WRITER}"`;
const ENTRIES = 20;

/** Runs a shell command under the `wrapper` command, and returns the writers' results. */
async function shell(wrapper: readonly string[], line: string): Promise<BoundedRun[]> {
  const [command, ...args] = [...wrapper, "sh", "-ec", line];
  const { stdout, stderr, success } = await new Deno.Command(command, { args }).output();
  assert(success, new TextDecoder().decode(stderr));
  const lines = new TextDecoder().decode(stdout).trim().split("\n");
  return lines.map((line) => JSON.parse(line));
}

/** Root ignores file modes, except in a user namespace, where it has no capabilities. */
const UNPRIVILEGED = Deno.build.os !== "windows" && Deno.uid() === 0 ? ["unshare", "--user"] : [];
const canDropPrivileges = await isAllowed([...UNPRIVILEGED, "env"], "true");

async function withDirectory(run: (directory: string) => Promise<void>): Promise<void> {
  const directory = tempDirectory();
  try {
    await run(directory);
  } finally {
    await Deno.chmod(directory, 0o700);
  }
}

/** Returns the base64 contents of all files under a directory, by path. */
async function contentsOf(directory: string): Promise<Record<string, string>> {
  const contents: Record<string, string> = {};
  for await (const { name, isDirectory } of Deno.readDir(directory)) {
    const path = `${directory}/${name}`;
    if (isDirectory) Object.assign(contents, await contentsOf(path));
    else contents[path] = (await Deno.readFile(path)).toBase64();
  }
  return contents;
}

async function chmodAll(directory: string, fileMode: number, directoryMode: number): Promise<void> {
  for await (const { name } of Deno.readDir(directory)) {
    await Deno.chmod(`${directory}/${name}`, fileMode);
  }
  await Deno.chmod(directory, directoryMode);
}

function assertOneLine(error: string | null, pattern: RegExp): void {
  assertMatch(error ?? "no error", pattern);
  assertEquals(error?.includes("\n"), false);
}

for (const storage of ["file", "deno_kv"]) {
  const dataOf = (directory: string) => storage === "file" ? directory : `${directory}/data.kv`;

  Deno.test(`${storage}: a full disk gives a clear error and loses no acknowledged entry`, {
    ignore: !canMount,
  }, () =>
    withDirectory(async (directory) => {
      const writer = `${RUN} ${storage} "${dataOf(directory)}"`;
      const [full, enlarged] = await shell(
        OWN_MOUNTS,
        `mount -t tmpfs -o size=3m tmpfs "${directory}"; ${writer} 1000000
        mount -o remount,size=64m "${directory}"; ${writer} ${ENTRIES}`,
      );
      assertOneLine(full.error, /^StorageFailedError: .*the disk is full\. Free some space/);
      assert(full.acknowledged > 20, `${full.acknowledged} entries fit`);
      assertEquals([enlarged.error, enlarged.acknowledged], [null, ENTRIES]);
      // The entry whose write failed was not acknowledged, so it may or may not exist.
      const extra = enlarged.found - full.acknowledged;
      assert(extra === 0 || extra === 1, `${enlarged.found} of ${full.acknowledged} were found`);
    }));

  Deno.test(`${storage}: reports a read-only file system and leaves the data unchanged`, {
    ignore: !canMount,
  }, () =>
    withDirectory(async (directory) => {
      const writer = `${RUN} ${storage} "${dataOf(directory)}" ${ENTRIES}`;
      await shell([], writer);
      const before = await contentsOf(directory);
      const [refused] = await shell(
        OWN_MOUNTS,
        `mount --bind "${directory}" "${directory}"
        mount -o remount,bind,ro "${directory}"; ${writer}`,
      );
      assertOneLine(refused.error, /^StorageError: Cannot use .*the file system is read-only\. /);
      assertEquals(await contentsOf(directory), before);
      const [again] = await shell([], writer);
      assertEquals([again.error, again.found], [null, ENTRIES]);
    }));

  Deno.test(`${storage}: reports denied permission and leaves the data unchanged`, {
    ignore: !canDropPrivileges,
  }, () =>
    withDirectory(async (directory) => {
      const writer = `${RUN} ${storage} "${dataOf(directory)}" ${ENTRIES}`;
      await shell([], writer);
      const before = await contentsOf(directory);
      await chmodAll(directory, 0o400, 0o500);
      const [refused] = await shell(UNPRIVILEGED, writer);
      assertOneLine(refused.error, /^StorageError: Cannot use .*permission denied\. Give this/);
      assertEquals(await contentsOf(directory), before);
      await chmodAll(directory, 0o600, 0o700);
      const [again] = await shell([], writer);
      assertEquals([again.error, again.found], [null, ENTRIES]);
    }));

  Deno.test(`${storage}: refuses another user's world-readable data and leaves it unchanged`, {
    ignore: !canDropPrivileges || Deno.uid() !== 0,
  }, () =>
    withDirectory(async (directory) => {
      const writer = `${RUN} ${storage} "${dataOf(directory)}" ${ENTRIES}`;
      await shell([], writer);
      const before = await contentsOf(directory);
      await chmodAll(directory, 0o666, 0o777);
      await shell([], `chown -R 12345 "${directory}"; echo null`);
      const [refused] = await shell(UNPRIVILEGED, writer);
      assertOneLine(
        refused.error,
        /^StorageError: Cannot use .*open to other users and belongs to/,
      );
      assertEquals(await contentsOf(directory), before);
      const [owner] = await shell([], writer);
      assertEquals([owner.error, owner.found], [null, ENTRIES]);
    }));
}

Deno.test("a server starts on a volume of another user, as with fsGroup and emptyDir", {
  ignore: !canDropPrivileges || Deno.uid() !== 0,
}, async () => {
  for (const mode of ["2775", "777"]) {
    await withDirectory(async (directory) => {
      await shell([], `chown 12345:0 "${directory}"; chmod ${mode} "${directory}"; echo null`);
      for (const found of [0, ENTRIES]) {
        const [run] = await shell(UNPRIVILEGED, `${RUN} server "${directory}" ${ENTRIES}`);
        assertEquals([run.error, run.found], [null, found]);
        assertEquals(Deno.statSync(`${directory}/log`).mode! & 0o077, 0);
        // The kubelet does this at each mount.
        await shell([], `chmod -R g+rwX "${directory}"; echo null`);
      }
    });
  }
});

Deno.test("a server starts on a disk that its own temporary file has filled", {
  ignore: !canMount,
}, () =>
  withDirectory(async (directory) => {
    const writer = `${RUN} server "${directory}" ${ENTRIES}`;
    const [, again] = await shell(
      OWN_MOUNTS,
      `mount -t tmpfs -o size=24m tmpfs "${directory}"; ${writer}
      head -c 24m /dev/zero > "${directory}/log/log.tmp" || ${writer}`,
    );
    assertEquals([again.error, again.found], [null, ENTRIES]);
  }));

Deno.test("the stores report a file in place of a directory and leave it unchanged", () =>
  withDirectory(async (directory) => {
    const file = `${directory}/file`;
    await Deno.writeTextFile(file, "text");
    for (const path of [file, `${file}/data`]) {
      await assertRejects(
        () => fileLogStore(path).open(),
        StorageError,
        "part of the path is a file",
      );
    }
    await assertRejects(() => openDenoKvLogStore(`${file}/data.kv`), StorageError, "is a file");
    assertEquals(await Deno.readTextFile(file), "text");
  }));

Deno.test("deno_kv: reports a read-only database and leaves it unchanged", {
  ignore: !canDropPrivileges,
}, () =>
  withDirectory(async (directory) => {
    const path = `${directory}/data.kv`;
    const writer = `${RUN} deno_kv "${path}" ${ENTRIES}`;
    await shell([], writer);
    const before = (await contentsOf(directory))[path];
    await Deno.chmod(path, 0o400);
    const [refused] = await shell(UNPRIVILEGED, writer);
    assertOneLine(refused.error, /^Storage\w*Error: Cannot .*it is read-only\. Make it writable/);
    assertEquals((await contentsOf(directory))[path], before);
    await Deno.chmod(path, 0o600);
    const [again] = await shell([], writer);
    assertEquals([again.error, again.found], [null, ENTRIES]);
  }));
