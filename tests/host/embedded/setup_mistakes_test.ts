import { assertRejects, assertThrows } from "@std/assert";
import * as kvorum from "../../../src/entries/embedded.ts";
import { openDenoKvLogStore } from "../../../src/storage/deno_kv/mod.ts";
import { fileLogStore } from "../../../src/storage/file/mod.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

const { InProcessMember, StorageError } = kvorum;

Deno.test("InProcessMember.open() names a mistake in storage or in the way to its peers", async () => {
  const url = "http://127.0.0.1:1";
  const mistakes = {
    "Put await": { storage: Promise.resolve(memoryLogStore()) },
    "must be a LogStore": { storage: "./data" },
    "use peers": { name: "b", join: { endpoints: url } },
    "requires the option peers": { name: "b", peerUrls: [url] },
    "takes no peerUrls": { name: "b", members: [{ name: "b", peerUrls: [url] }] },
    "must be an array": { peers: [url], peerUrls: url },
    "Unknown option upkeep": { upkeep: { quotaBytes: 1_000 } },
  };
  for (const [message, options] of Object.entries(mistakes)) {
    const opening = () => InProcessMember.open({ storage: memoryLogStore(), ...options });
    await assertRejects(opening, TypeError, message);
  }
});

Deno.test("openDenoKvLogStore() names a directory and a missing --unstable-kv", async () => {
  await assertRejects(() => openDenoKvLogStore(tempDirectory()), StorageError, "is a directory");
  using restore = new DisposableStack();
  const real = Object.getOwnPropertyDescriptor(Deno, "openKv");
  restore.defer(() => Object.defineProperty(Deno, "openKv", real));
  delete Deno.openKv;
  await assertRejects(() => openDenoKvLogStore(":memory:"), StorageError, "--unstable-kv");
});

Deno.test("fileLogStore() does not start an empty store in the command's data directory", async () => {
  const directory = tempDirectory();
  await (await InProcessMember.open({ storage: fileLogStore(`${directory}/log`) })).close();
  assertThrows(() => fileLogStore(directory), StorageError, '/log")');
});

Deno.test("InProcessMember.open() leaves the storage to its caller after an invalid option", async () => {
  const path = `${tempDirectory()}/member.kv`;
  const closed = await openDenoKvLogStore(path);
  await assertRejects(() => InProcessMember.open({ storage: closed, peerSecret: "short" }));
  await closed.close();
  const storage = await openDenoKvLogStore(path);
  for (const mistake of [{ peerSecret: "short" }, { featureLevel: 0 }, { cors: true }]) {
    await assertRejects(() => InProcessMember.open({ storage, ...mistake }));
  }
  await (await InProcessMember.open({ storage })).close();
});
