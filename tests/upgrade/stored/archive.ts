/**
 * The data that each release wrote, as one archive per release. `write.ts` makes them. An archive
 * has an entry per kind of store, and `expected.json` with what the release read from each.
 */
import { run } from "../../../tools/release/npm_package.ts";

function archiveOf(version: string): string {
  return `${import.meta.dirname}/${version}.tar.gz`;
}

/** An extracted archive. Disposal deletes it. */
export interface Stored extends Disposable {
  readonly folder: string;
  /** The contents of each entry, by its name. */
  readonly expected: Record<string, unknown>;
}

/** Extracts the archive of a release. */
export async function extract(version: string): Promise<Stored> {
  const folder = Deno.makeTempDirSync({ prefix: "kvorum-stored-" });
  await run("tar", ["-xzf", archiveOf(version), "-C", folder]);
  return {
    folder,
    expected: JSON.parse(Deno.readTextFileSync(`${folder}/expected.json`)),
    [Symbol.dispose]: () => Deno.removeSync(folder, { recursive: true }),
  };
}

/** Makes the entries in `folder` the archive of a release. */
export async function archive(version: string, folder: string, expected: unknown): Promise<void> {
  Deno.writeTextFileSync(`${folder}/expected.json`, JSON.stringify(expected, null, 2));
  const anonymous = ["--sort=name", "--owner=0", "--group=0", "--numeric-owner"];
  await run("tar", [...anonymous, "-czf", archiveOf(version), "-C", folder, "."]);
}
