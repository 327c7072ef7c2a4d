/** Habits with hosts and their storage. */
import { assertEquals } from "@std/assert";
import { bucketBackups } from "../../src/extras/bucket/backups/mod.ts";
import { directoryBackups } from "../../src/server/serve/backups/mod.ts";
import { bucketDatabase } from "../../src/extras/bucket/mod.ts";
import { indexedDbDatabase } from "../../src/backend/serverless/adapters/indexeddb/mod.ts";
import { postgresDatabase } from "../../src/backend/serverless/adapters/postgres/mod.ts";
import { sqliteDatabase } from "../../src/backend/serverless/adapters/sqlite/mod.ts";
import * as browser from "../../src/entries/browser.ts";
import { withDefaults } from "../../src/host/browser/options.ts";
import * as cloudflare from "../../src/integrations/cloudflare/client.ts";
import { storeOptionsOf } from "../../src/integrations/cloudflare/options.ts";
import * as embedded from "../../src/entries/embedded.ts";
import { ReadReplica } from "../../src/host/read_replica/mod.ts";
import { openBackendDatabase } from "../../src/server/serve/data/backend_database.ts";
import { CommandError } from "../../src/server/serve/mod.ts";
import * as serverless from "../../src/entries/serverless.ts";
import { openDenoKvLogStore } from "../../src/storage/deno_kv/mod.ts";
import { fileLogStore } from "../../src/storage/file/mod.ts";
import { MemoryDisk } from "../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../src/storage/memory/memory_log_store.ts";
import { TestCluster } from "../../src/testing/mod.ts";
import { cheapHashes } from "../support/cheap_hashes.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { each, KEYS, readable, SECRET, secured, type Table } from "./row.ts";

/** The rows of a call that creates an in-process client. */
const loginRows = (connect) =>
  [
    ...[
      { token: "" },
      { user: "", password: "" },
      { user: "", password: SECRET },
      { user: undefined, token: "" },
      { token: null },
      { token: undefined },
      { password: SECRET },
    ].map((credentials) => [credentials, { fails: "must not be empty" }]),
    [{ user: "root", password: SECRET, token: "" }, { gives: KEYS }],
    [{}, { gives: KEYS }],
  ].map(([credentials, outcome]) => [
    `connect(${Deno.inspect(credentials)})`,
    secured((fixture) => readable(connect(fixture, { ...credentials, deadlineMs: 1_000 }))),
    outcome,
  ]);

const withMember = (options, run = () => {}) => async () => {
  using _hashes = cheapHashes();
  const storage = memoryLogStore(new MemoryDisk());
  const timing = { heartbeatIntervalMs: 20, electionTimeoutMs: 25 };
  await using member = await embedded.InProcessMember.open({ storage, timing, ...options });
  return await run(member);
};

/** Opens the file of a SQLite store in another way, which must leave it as it was. */
const onSqliteFile = (open) => async () => {
  const path = `${tempDirectory()}/app.db`;
  await (await serverless.openStore({ database: sqliteDatabase(path) })).close();
  const before = Deno.readFileSync(path);
  try {
    await open(path);
  } finally {
    assertEquals(Deno.readFileSync(path), before);
  }
};

async function openBackendFile(location) {
  await using resources = new AsyncDisposableStack();
  await openBackendDatabase({ kind: "file", location, name: "default" }, resources);
}

/** The rows. */
export const HOST_ROWS: Table = {
  InProcessMember: [
    ...loginRows(({ member }, options) => member.connect(options)),
    [
      "dial() with an empty token",
      secured(({ member }) => readable(serverless.connect(() => member.dial(), { token: "" }))),
      { gives: "" },
    ],
    ...[() => SECRET, SECRET, new Request("http://localhost")].map((options) => [
      `connect of a ${typeof options}`,
      withMember({}, (member) => member.connect(options)),
      { fails: "expected" },
    ]),
    ["{ maintenance: { quota } }", withMember({ maintenance: { quota: 1 } }), {
      fails: "quotaBytes",
    }],
    ["{ timing: { heartbeat } }", withMember({ timing: { heartbeat: 1 } }), {
      fails: "heartbeatIntervalMs",
    }],
    [
      "empty credentials without authentication",
      withMember({}, (member) => member.connect({ token: "" })),
      { fails: "must not be empty" },
    ],
    ...[{ auth: { password: SECRET } }, { tokensOnly: true }].map((options) => [
      Deno.inspect(options),
      withMember(options),
      { fails: "rootPassword" },
    ]),
    [
      "cors as text",
      withMember(
        { cors: "https://*.example" },
        (member) =>
          ["https://a.example", "https://a.test"].map((origin) =>
            member.mayConnect(new Request("https://kv.internal", { headers: { origin } }))
          ),
      ),
      { gives: "true,false" },
    ],
  ],
  TestCluster: [
    ...loginRows(({ cluster }, options) => cluster.connect(options)),
    [
      "{ rootPassword }",
      async () => (await TestCluster.start({ members: 1, rootPassword: SECRET })).close(),
      {
        fails: "authEnable",
      },
    ],
  ],
  ...each("createCluster forceNewCluster readLastEntry", (name) => [
    ["a path for the storage", () => embedded[name]({ storage: "data" }), { fails: "LogStore" }],
  ]),
  restoreMember: [
    ["a path for the storage", () => embedded.restoreMember("", { storage: "data" }), {
      fails: "LogStore",
    }],
  ],
  ...each("openStore openLocalStore salvageStore", (name) => [
    ["{ auth }", () => serverless[name]({ auth: true }), { fails: "Unknown option auth" }],
    ["an empty rootPassword", () => serverless[name]({ rootPassword: "" }), { fails: "non-empty" }],
    ["a URL for the database", () => serverless[name]({ database: `postgres://a:${SECRET}@h` }), {
      fails: "postgresDatabase(url)",
    }],
  ]),
  restoreStore: [["no database", () => serverless.restoreStore("", {}), { fails: "exactly one" }]],
  sqliteDatabase: [
    ["an empty path", () => sqliteDatabase(""), { fails: "must name a file" }],
    ["--backend file: on its file", onSqliteFile(openBackendFile), { fails: "--backend sqlite:" }],
    ["--backend file: on a Deno KV file", async () => {
      const path = `${tempDirectory()}/app.db`;
      for (let count = 0; count < 2; count++) await openBackendFile(path);
    }],
  ],
  postgresDatabase: ["mysql://a:%@h/db", "postgres://a:%@h:x/db"].map((url) => [
    `a password in ${url}`,
    () => postgresDatabase(url.replace("%", SECRET)),
    { fails: "" },
  ]),
  bucketBackups: [
    ["keys in the URL", () => bucketBackups(`s3://a:${SECRET}@b/c`), {
      fails: "Invalid bucket URL",
    }],
    ["an unset URL", () => bucketBackups(undefined), { fails: "an s3:// URL" }],
    ["a directory", () => bucketBackups("./backups"), { fails: "Invalid bucket URL" }],
    [
      "an unset prefix",
      () => bucketBackups({ createMultipartUpload() {} }, { prefix: undefined }),
      { fails: "option prefix" },
    ],
    ["a prefix beside a URL", () => bucketBackups("s3://b", { prefix: "c" }), {
      fails: "in the URL",
    }],
  ],
  directoryBackups: [
    ["an unset path", () => directoryBackups(undefined), { fails: "its path" }],
    ["an unset key", () => directoryBackups("b", { recipients: undefined }), {
      fails: "recipients",
    }],
    ["the flag's name", () => directoryBackups("b", { recipient: "age1" }), {
      fails: "Unknown option",
    }],
    ["an interval in seconds", () => directoryBackups("b", { intervalMs: 600 }), {
      fails: "intervalMs",
    }],
    ["a name as text", () => directoryBackups("b").read("name"), { fails: "options" }],
    [
      "the path of a key's file",
      () => directoryBackups("b").read({ identities: SECRET }),
      { fails: "must hold private keys" },
    ],
  ],
  bucketDatabase: [["keys in the URL", () => bucketDatabase(`s3://a:${SECRET}@b/c`), {
    fails: "",
  }]],
  indexedDbDatabase: [["a name as text", () => indexedDbDatabase("app"), { fails: "{ name:" }]],
  openDenoKvLogStore: [
    ["the file of a SQLite store", onSqliteFile(openDenoKvLogStore), { fails: "a SQLite store" }],
  ],
  fileLogStore: [["an undefined directory", () => fileLogStore(undefined), {
    fails: "requires a path",
  }]],
  ReadReplica: [
    [
      "select { prefix, to }",
      secured(async ({ cluster, member }) => {
        const select = { prefix: "log/", to: "log/2" };
        await using replica = await ReadReplica.open({
          endpoints: () => member.dial(),
          select,
          user: "root",
          password: SECRET,
        });
        await cluster.stop(0);
        const local = { serializable: true, deadlineMs: 100 };
        const read = (key) => replica.client.get(key, local).then(() => key, () => "none");
        return [await read("log/1"), await read("log/2")];
      }),
      { gives: "log/1,none" },
    ],
    ["{ prefix }", () => ReadReplica.open({ endpoints: "a:1", prefix: "a" }), {
      fails: "Unknown option",
    }],
  ],
  openBrowserReplica: [
    ["an empty userId", () => withDefaults({ endpoints: [], userId: "", token: SECRET }), {
      fails: "Invalid userId",
    }],
  ],
  ...each("signOutBrowserReplica forgetBrowserReplica", (name) => [
    ["{ name }", () => browser[name]({ name: "app" }), { fails: "Invalid name" }],
    ["a click's event", () => browser[name](new Event("click")), { fails: "Invalid name" }],
  ]),
  KvorumObject: [
    ["{ auth }", () => storeOptionsOf({ auth: true }), { fails: "Unknown option auth" }],
    ["tokensOnly as text", () => storeOptionsOf({ tokensOnly: "false" }), { fails: "boolean" }],
  ],
  connectObject: [
    ["{ token }", () => cloudflare.connectObject({ id: {}, kvorumCall() {} }, { token: "" }), {
      fails: "Unknown option",
    }],
  ],
  deleteObject: [["a name for the stub", () => cloudflare.deleteObject("app"), { fails: "" }]],
  restoreObject: [["a name for the stub", () => cloudflare.restoreObject("app", Uint8Array.of()), {
    fails: "",
  }]],
  CommandError: [
    [
      "a password in a URL",
      () => new CommandError(`"ann:${SECRET}@a:1", http://a:1, npm:a@1`).message,
      {
        gives: '"ann:***@a:1", http://a:1, npm:a@1',
      },
    ],
  ],
  ...each("serve start", "The rows of their flags are in flag_rows.ts."),
  ...each(
    `CompactedError DatabaseRejectedError HistoryChangedError KvorumError LockBusyError
    LogFullError NonRetryableError OutcomeUnknownError SessionLostError SimulationError
    StorageCorruptedError StorageError StorageFailedError StorageLockedError
    StorageTakenError StorageVersionError StoreDataError`,
    "It is a class of errors.",
  ),
  ...each(
    "BrowserReplica ConnectionStatus HeldLock KeyValue VERSION connectionStore useConnection",
    "It reports a state, and takes no range, option or credential.",
  ),
  ...each(
    `PortNetwork simulate logStoreSuite sharedDatabaseSuite`,
    "It tests a cluster, and holds no user's data.",
  ),
  ...each(
    "portChannel nodeHandlers bunHandlers FrameLogStore readFrames",
    "It adapts one object, and leaves access and data to its host.",
  ),
  ...each(
    "denoKvLogStore indexedDbLogStore opfsLogStore",
    "Any name or prefix opens a storage of its own, and the same one on each start.",
  ),
};
