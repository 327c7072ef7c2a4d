/** The servers and clients that `bench/faults.ts` compares. */
import { ETCD, KVORUM, type Program } from "../../../tests/support/local_cluster.ts";
import { cachedRelease, RELEASES, ROOT } from "../../../tests/upgrade/releases.ts";
import { deno } from "../../../tools/release/npm_package.ts";
import { buildGenerator } from "../go_load.ts";

/** The release name of this checkout. */
export const CURRENT = "current";

/** The programs of one trial. */
export interface System {
  readonly faulty: Program;
  readonly healthy: Program;
  readonly clients: Program;
}

/** etcd with its Go client, which is built in `directory`. */
export async function etcdSystem(path: string, directory: string): Promise<System> {
  await buildGenerator(`${directory}/clients`, "./faults");
  const member: Program = [path, ...ETCD.slice(1)];
  return { faulty: member, healthy: member, clients: [`${directory}/clients`] };
}

/** The system of a name such as `serve@X.Y.Z+current`, or null if the name is invalid. */
export async function kvorumSystem(name: string): Promise<System | null> {
  const [, host, faulty = CURRENT, healthy = faulty] =
    /^(serve|embedded)(?:@([^+]+)(?:\+(.+))?)?$/.exec(name) ?? [];
  const isKnown = (release: string) => release === CURRENT || Object.hasOwn(RELEASES, release);
  if (host === undefined || !isKnown(faulty) || !isKnown(healthy)) return null;
  return {
    faulty: await memberOf(host, faulty),
    healthy: await memberOf(host, healthy),
    clients: await programOn(healthy, `${ROOT}/bench/support/faults/clients.ts`),
  };
}

async function memberOf(host: string, release: string): Promise<Program> {
  if (host === "embedded") {
    return await programOn(release, `${ROOT}/bench/support/flagged_member.ts`);
  }
  if (release === CURRENT) return KVORUM;
  return [...await programOn(release, `${await rootOf(release)}/src/server/main.ts`), "serve"];
}

async function rootOf(release: string): Promise<string> {
  return release === CURRENT ? ROOT : (await cachedRelease(RELEASES[release])).root;
}

/** Runs a script with a release's package. Its imports are fetched now: a trial has no network. */
export async function programOn(release: string, script: string): Promise<Program> {
  const root = await rootOf(release);
  const flags = ["--quiet", `--config=${root}/deno.json`];
  await deno(root, "cache", ...flags, script);
  return [Deno.execPath(), "run", "-A", "--unstable-kv", ...flags, script];
}
