import { assertEquals } from "@std/assert";
import { FixtureTree } from "../tools/fixture_tree.ts";
import { apiBreaks } from "./api_breaks.ts";
import { cachedRelease, hasHistory, PREVIOUS, RELEASES, ROOT } from "./releases.ts";
import { sampleOfReleases } from "../support/gate.ts";

/** Differences that no program can depend on, by release. */
const ACCEPTED: Readonly<Record<string, readonly RegExp[]>> = {
  // Only the library calls this constructor; these releases said so in words instead of
  // `@internal`.
  "0.1.0": [/^\.\/browser\/worker LocalReplica\(learner\)/],
  "0.2.0": [/^\.\/browser\/worker LocalReplica\(replica\)/],
};

for (const [version, commit] of sampleOfReleases(Object.entries(RELEASES))) {
  Deno.test(`programs written against ${version} find every export`, {
    ignore: !hasHistory,
  }, async () => {
    const breaks = apiBreaks((await cachedRelease(commit)).root, ROOT, {
      bothWays: version === PREVIOUS,
    })
      .filter((each) => !each.startsWith(". VERSION "));
    const accepted = ACCEPTED[version] ?? [];
    assertEquals(breaks.filter((each) => !accepted.some((known) => known.test(each))), []);
    assertEquals(accepted.filter((known) => !breaks.some((each) => known.test(each))), []);
  });
}

Deno.test("apiBreaks() finds each kind of break, and accepts additions", async () => {
  const tree = (exports: Record<string, string>, source: string) =>
    new FixtureTree({ "deno.json": JSON.stringify({ exports }), "mod.ts": source });
  await using before = tree(
    { ".": "./mod.ts", "./gone": "./mod.ts" },
    `interface Options { order?: "up" | "down"; limit?: number; name?: string }
    export type Id = string;
    export function list(options?: Options): Promise<{ id: number; isLive: boolean }[]>;
    export class Lost extends Error { constructor(reason?: string) {} retry(): void {} }
    export function grows(a: string): void;`,
  );
  await using after = tree(
    { ".": "./mod.ts" },
    `interface Options { order?: "up"; name: string }
    export function list(options?: Options): Promise<{ id: string }[]>;
    export class Lost extends Error { constructor(reason: string) {} }
    export function grows(a: string | number, b?: number): number;
    export const added = 1;`,
  );
  assertEquals(apiBreaks(before.root, after.root), [
    ". Id is missing",
    ". Lost() requires more arguments",
    ". Lost.retry is missing",
    ". list().id lost number",
    ". list().isLive is missing",
    ". list(options).limit is missing",
    ". list(options).name is now required",
    '. list(options).order lost "down"',
    "./gone is missing",
  ]);
});

Deno.test("apiBreaks() with bothWays finds what breaks a hand-made or copied result", async () => {
  const tree = (source: string) =>
    new FixtureTree({
      "deno.json": JSON.stringify({ exports: { ".": "./mod.ts" } }),
      "mod.ts": source,
    });
  await using before = tree(
    `export interface Permit { allowed: boolean; left: number; kind: "a" }
    export interface Job<T> { data: T }
    export class Client { status(): { isUp: boolean } }`,
  );
  await using after = tree(
    `export interface Permit { allowed: boolean; left?: number; kind: "a" | "b"; resetMs: number }
    export interface Job<T> { data: T; id: string; trace?: string }
    export class Client { status(): { isUp: boolean; since: number }; added(): void }`,
  );
  assertEquals(apiBreaks(before.root, after.root), []);
  assertEquals(apiBreaks(before.root, after.root, { bothWays: true }), [
    ". Client.status().since is now required",
    ". Job.id is now required",
    '. Permit.kind gained "b"',
    ". Permit.left is now optional",
    ". Permit.resetMs is now required",
  ]);
});
