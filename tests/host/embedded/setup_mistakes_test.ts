import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import * as kvorum from "../../../src/host/embedded/mod.ts";
import { openDenoKvLogStore } from "../../../src/storage/deno_kv/mod.ts";
import { fileLogStore } from "../../../src/storage/file/mod.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { serveMember } from "./served_member.ts";
import { cheapHashes } from "../../support/cheap_hashes.ts";

const { InProcessMember, StorageError } = kvorum;

Deno.test("InProcessMember.open() names a mistake in storage, join or peerUrls", async () => {
  const join = { endpoints: "http://127.0.0.1:1" };
  const mistakes = {
    "Put await": { storage: Promise.resolve(memoryLogStore()) },
    "must be a LogStore": { storage: "./data" },
    "at least one running member": { name: "b", join: join.endpoints },
    "requires a name": { join },
    "requires peerUrls": { name: "b", join },
    "must be an array": { peerUrls: join.endpoints },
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

Deno.test("join needs the credentials of root, not only the peer secret", async () => {
  using _hashes = cheapHashes();
  await using stack = new AsyncDisposableStack();
  const { url: endpoints, client } = await serveMember(stack, { name: "a" });
  const users = new kvorum.Users(client);
  for (const user of ["root", "ann"]) await users.add(user, "password");
  await users.grant("root", "root");
  await kvorum.authEnable(client);
  const join = (credentials) =>
    serveMember(stack, { name: "b", join: { endpoints, ...credentials } });
  for (const credentials of [{}, { user: "ann", password: "password" }]) {
    await assertRejects(() => join(credentials), kvorum.KvorumError, "the role root");
  }
  const b = await join({ user: "root", password: "password" });
  assertEquals((await kvorum.memberList(b.client)).map((it) => it.isLearner), [false, false]);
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
