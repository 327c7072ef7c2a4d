/** A check that selects by path would silently shrink after a move, so each path must match. */
import { assertEquals } from "@std/assert";
import { WORKERS_ONLY } from "../../tools/check_examples.ts";
import { namesJob, ROWS } from "../../tools/ci/changed.ts";
import { fullJobs, gateJobs } from "../../tools/ci/plans.ts";
import { CLIENT_PAGES } from "../../tools/docs/api_reference.ts";
import { EXTERNAL_USERS, EXTRAS_OF_CLIENT, LAYERS, MODULES } from "../../tools/layers.ts";
import { sourceFiles } from "../../tools/source_files.ts";
import { jobsOf, LONG_TESTS, SLOWEST, SMOKE_TESTS } from "../../tools/test_plan.ts";

const FILES = sourceFiles(".", ".", /./);

/** The starts of paths that each table has. */
const TABLES = {
  "changed.ts": ROWS.flatMap(([paths]) => paths),
  "gate.ts": gateJobs().flatMap(({ files }) => files),
  "layers.ts": [
    ...LAYERS.flatMap(({ names }) => names.map((name) => `src/${name}`)),
    ...Object.entries(MODULES).flatMap(([path, { importsOnly = [] }]) => [path, ...importsOnly]),
    ...EXTERNAL_USERS,
    ...EXTRAS_OF_CLIENT,
  ],
  "test_plan.ts": [...Object.keys(SMOKE_TESTS), ...SLOWEST, ...LONG_TESTS],
  "on_node.txt and on_bun.txt": ["node", "bun"].flatMap(jobsOf).flatMap(({ files }) => files),
  "check_examples.ts": [WORKERS_ONLY],
  "api_reference.ts": CLIENT_PAGES.map(({ path }) => `src${path}`),
};

for (const [table, starts] of Object.entries(TABLES)) {
  Deno.test(`each path in ${table} matches a file`, () => {
    assertEquals(starts.filter((start) => !FILES.some((file) => file.startsWith(start))), []);
  });
}

Deno.test("each job that changed.ts names exists", () => {
  const jobs = [...fullJobs(1), ...jobsOf("unit")];
  const texts = ROWS.flatMap(([, texts]) => texts);
  assertEquals(texts.filter((text) => !jobs.some((job) => namesJob(text, job))), []);
});
