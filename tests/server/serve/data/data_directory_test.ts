import { assertEquals, assertRejects } from "@std/assert";
import { CommandError } from "../../../../src/base/command_error.ts";
import { openStorage, watchData } from "../../../../src/server/serve/data/data_directory.ts";
import { StorageCorruptedError, StorageError } from "../../../../src/storage/errors.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { turn, until } from "../../../support/until.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

for (const [kind, other] of [["file", "deno-kv"], ["deno-kv", "file"]] as const) {
  Deno.test(`openStorage() refuses to create ${other} storage in a directory with ${kind} data`, async () => {
    const dir = tempDirectory();
    for (let start = 0; start < 2; start++) {
      const store = await openStorage(kind, dir);
      await store.open();
      await store.close();
    }
    await assertRejects(() => openStorage(other, dir), CommandError, `--storage ${kind}`);
  });
}

Deno.test("openStorage() uses the file log for a new directory", async () => {
  const dir = `${tempDirectory()}/new`;
  const store = await openStorage("auto", dir);
  await store.open();
  await store.close();
  assertEquals([...Deno.readDirSync(dir)].map(({ name }) => name), ["log"]);
});

for (const [kind, marker] of [["file", "log/meta.obj"], ["deno-kv", "replica.kv"]] as const) {
  Deno.test(`openStorage() detects ${kind}, also when ${marker} is missing`, async () => {
    const dir = tempDirectory();
    const open = async (requested) => {
      const store = await openStorage(requested, dir);
      const { incarnation } = await store.open();
      await store.close();
      return incarnation;
    };
    assertEquals([await open(kind), await open("auto")], [1, 2]);
    Deno.removeSync(`${dir}/${marker}`);
    await assertRejects(() => open("auto"), StorageCorruptedError, "missing");
  });
}

for (const kind of ["file", "deno-kv"] as const) {
  Deno.test(`watchData() reports when ${kind} data in use is deleted, moved or replaced`, async () => {
    const dir = `${tempDirectory()}/data`;
    const store = await openStorage(kind, dir);
    await store.open();
    const clock = new ManualClock();
    let reports = 0;
    const watch = await watchData(clock, kind, dir, () => reports++);
    clock.advance(20_000);
    for (let i = 0; i < 20; i++) await turn();
    assertEquals(reports, 0);
    await Deno.rename(dir, `${dir}.old`);
    clock.advance(20_000);
    await until(() => reports === 1);
    const other = await openStorage(kind, dir);
    await other.open();
    clock.advance(20_000);
    await until(() => reports === 2);
    watch.stop();
    for (const each of [store, other]) await each.close();
  });
}

Deno.test("openStorage() refuses an etcd data directory", async () => {
  const dir = tempDirectory();
  await Deno.mkdir(`${dir}/member/snap`, { recursive: true });
  await Deno.writeTextFile(`${dir}/member/snap/db`, "");
  await assertRejects(() => openStorage("file", dir), CommandError, "holds etcd's data");
});

Deno.test({
  name: "openStorage() keeps the mode of a directory that contains unrelated files",
  ignore: Deno.build.os === "windows",
  async fn() {
    const dir = tempDirectory();
    const modeOf = () => Deno.statSync(dir).mode! & 0o777;
    const open = async () => await (await openStorage("file", dir)).close();
    Deno.chmodSync(dir, 0o755);
    await open();
    assertEquals(modeOf(), 0o700);
    Deno.writeTextFileSync(`${dir}/page.html`, "for everybody");
    Deno.chmodSync(dir, 0o755);
    await open();
    assertEquals(modeOf(), 0o755);
    Deno.chmodSync(dir, 0o777);
    await assertRejects(open, StorageError, "world-writable");
    assertEquals(modeOf(), 0o777);
  },
});
