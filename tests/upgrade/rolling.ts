/** Steps of a rolling upgrade. */
import { assertEquals } from "@std/assert";
import { LocalCluster, type Program, type ServerProcess } from "../support/local_cluster.ts";
import { cachedRelease, PREVIOUS, RELEASES } from "./releases.ts";

/** The highest level of 0.15.0. */
export const FOUNDING_LEVEL = 6;

/** Starts three members on 0.15.0, and restarts them on the previous release. */
export async function foundedByOlderRelease(flags: readonly string[]): Promise<LocalCluster> {
  await using stack = new AsyncDisposableStack();
  const { program } = await cachedRelease(RELEASES["0.15.0"]);
  const cluster = stack.use(new LocalCluster(3, flags, program));
  await cluster.start();
  await cluster.members[0].line(`"cluster-level":${FOUNDING_LEVEL}`);
  await restartAll(cluster, (await cachedRelease(RELEASES[PREVIOUS])).program);
  stack.move();
  return cluster;
}

/** Stops all members, starts them on a release, and waits until they serve. */
export async function restartAll({ members }: LocalCluster, program: Program): Promise<void> {
  await Promise.all(members.map((member) => member.end("SIGTERM")));
  await Promise.all(members.map((member) => {
    const seen = member.lines.length;
    member.start(program);
    return member.line("serving client traffic", seen);
  }));
}

/** Restarts a member on another release and waits until it serves. */
export async function replace(member: ServerProcess, program: Program): Promise<void> {
  const seen = member.lines.length;
  assertEquals((await member.end("SIGTERM")).code, 0);
  member.start(program);
  await member.line("serving client traffic", seen);
}

/** The hash of a member's keys at a revision. */
export async function hashOf(member: ServerProcess, revision: number): Promise<unknown> {
  const response = await member.call<{ hash: number }>("/v3/maintenance/hashkv", { revision });
  return response?.hash;
}
