/** Instances of this checkout and of the previous release on PostgreSQL, all in this process. */
import { pathToFileURL } from "node:url";
import type * as postgres from "../../src/backend/serverless/adapters/postgres/mod.ts";
import type * as sqlite from "../../src/backend/serverless/adapters/sqlite/mod.ts";
import type * as serverless from "../../src/entries/serverless.ts";
import { checkOut, PREVIOUS, RELEASES } from "../../tests/upgrade/releases.ts";
import { importInstalled } from "./installed_library.ts";

/** What a benchmark uses of a release. */
export type Release =
  & Pick<typeof serverless, "openStore">
  & Pick<typeof postgres, "postgresDatabase">
  & Pick<typeof sqlite, "sqliteDatabase">;

/** This checkout, as its package installs it. */
export const CURRENT: Release = {
  ...await importInstalled<typeof serverless>("@kvorum/kvorum/serverless"),
  ...await importInstalled<typeof postgres>("@kvorum/kvorum/serverless/postgres"),
  ...await importInstalled<typeof sqlite>("@kvorum/kvorum/serverless/sqlite"),
};

let storeCount = 0;

/** Loads the previous release from the repository's history. */
export async function previousRelease(): Promise<Release> {
  const { root } = await checkOut(RELEASES[PREVIOUS]);
  const { exports } = JSON.parse(Deno.readTextFileSync(`${root}/deno.json`));
  const load = (name: string) => import(pathToFileURL(`${root}/${exports[name]}`).href);
  return {
    ...await load("./serverless"),
    ...await load("./serverless/postgres"),
    ...await load("./serverless/sqlite"),
  };
}

/** Instances of one new store, and the number of round trips that they have made for its log. */
export async function openInstances(
  { openStore, postgresDatabase }: Release,
  url: string,
  count: number,
  resources: AsyncDisposableStack,
): Promise<{ clients: serverless.Store["client"][]; calls: { count: number } }> {
  const name = `store${storeCount++}`;
  const [clients, calls] = [[] as serverless.Store["client"][], { count: 0 }];
  while (clients.length < count) {
    const database = postgresDatabase(url, { name });
    for (const method of ["read", "append", "appendOrdered", "post"] as const) {
      const call = database[method]?.bind(database) as ((argument: unknown) => never) | undefined;
      if (call) database[method] = (argument: unknown) => (calls.count++, call(argument));
    }
    clients.push(resources.use(await openStore({ database })).client);
  }
  return { clients, calls };
}

/** The results of measurements that take turns, after one round of warm-up. */
export async function alternate<T>(
  sides: readonly (() => Promise<T>)[],
  rounds: number,
): Promise<T[][]> {
  const results = sides.map((): T[] => []);
  for (let round = 0; round <= rounds; round++) {
    for (const turn of sides.keys()) {
      const at = (round + turn) % sides.length;
      results[at].push(await sides[at]());
    }
  }
  return results.map((side) => side.slice(1));
}
