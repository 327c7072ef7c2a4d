/** The form of the table of habits, and what its rows share. */
// deno-lint-ignore-file no-explicit-any -- the calls are those of JavaScript, without types
import * as K from "../../mod.ts";
import { TestCluster } from "../../src/testing/mod.ts";
import { cheapHashes } from "../support/cheap_hashes.ts";

/**
 * A call as a newcomer writes it, and its outcome. Without `warns` it must log no warning, and
 * without `fails` it must succeed. A call that fails must leave the keys as they were.
 *
 * `run` gets the fixture of the recipes' tests, whose store holds {@linkcode KEYS}.
 */
export type Row = readonly [call: string, run: (fixture: any) => unknown, outcome?: Outcome];

/** What a row's call must do. */
export interface Outcome {
  /** The result, as text. */
  readonly gives?: string;
  /** The names of the keys afterwards. */
  readonly leaves?: string;
  /** Text that every warning has, of which there is at least one. */
  readonly warns?: string;
  /** Text that the error's message has. */
  readonly fails?: string;
}

/** The rows of each export. A text says why an export needs none. */
export type Table = Readonly<Record<string, readonly Row[] | string>>;

/** The keys with which each row begins. Each has the value `old`. */
export const KEYS = "a,log/1,log/2,log/3,z";
/** A value that no warning or error may show. */
export const SECRET = "hunter2";

/** Gives several exports the same rows, or the same reason for having none. */
export function each(names: string, rows: Table[string] | ((name: string) => Row[])): Table {
  const rowsOf = typeof rows === "function" ? rows : () => rows;
  return Object.fromEntries(names.split(/\s+/).map((name) => [name, rowsOf(name)]));
}

/** The names of the keys in a range. */
export async function namesIn(client: K.KvorumClient, range: any = { all: true }): Promise<string> {
  return (await client.range(range)).kvs.map(({ name }) => name).join();
}

/** Makes a row's function that gets a real member with authentication, and root's client. */
export function secured(run: Row[1]): Row[1] {
  return async () => {
    using _hashes = cheapHashes();
    await using cluster = await TestCluster.start({ members: 1 });
    const { client } = cluster;
    await client.txn().do(...KEYS.split(",").map((key) => K.op.put(key, "old"))).commit();
    const [users, roles] = [new K.Users(client), new K.Roles(client)];
    await users.add("root", SECRET);
    await users.grant("root", "root");
    await K.authEnable(client);
    return await run({ cluster, client, users, roles, member: cluster.member(0) });
  };
}

/** The keys that a client may read, of which it closes the connection. */
export async function readable(client: K.KvorumClient): Promise<string> {
  await using _closing = client;
  const reads = KEYS.split(",").map((key) => client.get(key).then(() => key, () => []));
  return (await Promise.all(reads)).flat().join();
}
