/** Serverless stores: instances of `kvorum serve --backend` that share a database. */
import { PostgresServer } from "../../backend/serverless/postgres_server.ts";
import { startRemoteKv } from "../../backend/serverless/remote_kv.ts";
import { sleep } from "../../support/sleep.ts";
import type { Host, StartOptions } from "../host.ts";
import { Disk } from "./disk.ts";
import { lostReplies, silence } from "./links.ts";
import { promotedStandby } from "./promoted_standby.ts";
import {
  anyOf,
  fillDisk,
  FREEZE_MS,
  FULL_MS,
  Server,
  Servers,
  started,
  upgrade,
} from "./servers.ts";

/** Starts one instance for each list of flags. The first creates the store. */
export async function startInstances(
  flagsOfEach: readonly (readonly string[])[],
  disk: Disk | null,
  { withPreviousRelease }: StartOptions,
  database: AsyncDisposable | null = null,
): Promise<Servers> {
  const instances = flagsOfEach.map((flags, i) => Server.create(`instance ${i + 1}`, flags, disk));
  const servers = new Servers(instances, disk);
  servers.resources.use(database);
  const [first, ...others] = instances;
  first.isPrevious = withPreviousRelease;
  return await started(servers, async () => {
    await first.restart();
    await Promise.all(others.map((instance) => instance.restart()));
  });
}

/** The faults that do not depend on the kind of database. */
export const INSTANCE_FAULTS = {
  previousRelease: upgrade,
  kill: ({ stores }, stage) => anyOf(stores, stage).restart(),
  freeze: ({ stores }, stage) => anyOf(stores, stage).freeze(FREEZE_MS),
  lostReplies,
  silence,
  undoneWrite: { omitted: "Only a Durable Object lets other code roll back the store's writes." },
} satisfies Partial<Host<Servers>["faults"]>;

function fileHost(
  name: string,
  title: string,
  scheme: string,
  flags: string[],
  count: number,
): Host<Servers> {
  return {
    name,
    title,
    async start(options) {
      const disk = await Disk.mount();
      const backend = ["--backend", `${scheme}:${disk.directory}/store.db`, ...flags];
      return await startInstances(Array(count).fill(backend), disk, options);
    },
    faults: {
      ...INSTANCE_FAULTS,
      storageFull: fillDisk,
      storageErased: ({ disk }) => disk!.shell("rm -f store.db*"),
    },
  };
}

/** Runs a statement for each of the store's tables, whose name replaces `%I`. */
function forEachTable(postgres: PostgresServer, statement: string): Promise<string> {
  return postgres.sql(`DO $$ DECLARE name text; BEGIN
    FOR name IN SELECT tablename FROM pg_tables WHERE schemaname = 'public' LOOP
      EXECUTE format('${statement}', name); COMMIT;
    END LOOP; END $$`);
}

const POSTGRES: Host<Servers & { postgres: PostgresServer }> = {
  name: "postgres",
  title: "PostgreSQL, also through PgBouncer",
  needs: ["initdb", "psql", "pgbouncer"],
  async start(options) {
    const postgres = await PostgresServer.create();
    const urls = [postgres.url, postgres.url, await postgres.startPooler()];
    const flags = urls.map((url) => ["--backend", url]);
    return Object.assign(await startInstances(flags, null, options, postgres), { postgres });
  },
  faults: {
    ...INSTANCE_FAULTS,
    async kill({ stores, postgres }, stage) {
      await anyOf(stores, stage).restart();
      await postgres.crash();
      await postgres.start();
    },
    // The server's own disk cannot be filled, because it runs as another user.
    async storageFull({ postgres }) {
      await postgres.sql(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        RAISE 'could not extend file: No space left on device' USING ERRCODE = 'disk_full'; END $$`);
      await forEachTable(
        postgres,
        "CREATE TRIGGER no_space BEFORE INSERT ON %I FOR EACH ROW EXECUTE FUNCTION refuse()",
      );
      await sleep(FULL_MS);
      await forEachTable(postgres, "DROP TRIGGER no_space ON %I");
      await postgres.sql("DROP FUNCTION refuse");
    },
    storageErased: async ({ postgres }) => void await forEachTable(postgres, "TRUNCATE %I"),
    promotedStandby,
  },
};

const REMOTE_KV: Host<Servers & { url: string }> = {
  name: "deno-kv-remote",
  title: "Deno KV over KV Connect",
  async start(options) {
    const remote = await startRemoteKv();
    const { url } = remote;
    const flags = Array(2).fill(["--backend", url]);
    return Object.assign(await startInstances(flags, null, options, remote), { url });
  },
  faults: {
    ...INSTANCE_FAULTS,
    storageFull: { omitted: "KV Connect defines no error for a full database." },
    async storageErased({ url }) {
      using kv = await Deno.openKv(url);
      for (;;) {
        const entries = await Array.fromAsync(kv.list({ prefix: [] }, { limit: 500 }));
        if (entries.length === 0) return;
        await entries.reduce((atomic, { key }) => atomic.delete(key), kv.atomic()).commit();
      }
    },
  },
};

/** The hosts of this file. */
export const DATABASE_HOSTS: readonly Host[] = [
  POSTGRES,
  fileHost("deno-kv", "Deno KV file", "file", [], 2),
  REMOTE_KV,
  fileHost("sqlite", "SQLite", "sqlite", [], 2),
  fileHost("sqlite-paged", "Paged SQLite", "sqlite", ["--backend-paged"], 1),
];
