/** Helpers for tests of the option `peers` in virtual time. */
import { type Program, Programs } from "./simulation/programs.ts";

/** Registers a scenario on five machines. */
export function test(
  name: string,
  scenario: (all: Programs, ...programs: Program[]) => Promise<void>,
): void {
  Deno.test(`peers: ${name}`, () => new Programs().run((all) => scenario(all, ...all.list)));
}

export function urlsOf(...programs: Program[]): string[] {
  return programs.map(({ url }) => url);
}

export async function startAll(programs: readonly Program[], options: object): Promise<void> {
  await Promise.all(programs.map((it) => it.start(options)));
}

export function clusterIds(...programs: Program[]): bigint[] {
  return programs.map(({ member }) => member.status.clusterId);
}

export function untilReady(all: Programs, ...programs: Program[]): Promise<void> {
  return all.until("the members to be ready", () => programs.every(({ isReady }) => isReady));
}

/** Forms a cluster with the key k, and returns its list. */
export async function form(
  all: Programs,
  programs: readonly Program[],
  options: object = {},
): Promise<string[]> {
  const peers = urlsOf(...programs);
  await startAll(programs, { peers, ...options });
  await untilReady(all, ...programs);
  await all.connect(...programs).put("k", "v");
  await all.sleep(1_000);
  return peers;
}

/** The value of k as one member reads it. */
export function read(all: Programs, program: Program): Promise<string> {
  return all.connect(program).get("k").then((kv) => kv?.text() ?? "missing", () => "unavailable");
}

/** The statuses of /livez, /readyz and /health. */
export function probe({ member, url }: Program): Promise<number[]> {
  const statusOf = async (path) => (await member.fetch(new Request(url + path))).status;
  return Promise.all(["/livez", "/readyz", "/health"].map(statusOf));
}
