/** A check that selects by path would silently shrink after a move, so each path must match. */
import { assertEquals } from "@std/assert";
import { WORKERS_ONLY } from "../../tools/check_examples.ts";
import { fullJobs } from "../../tools/ci/full.ts";
import { gateJobs } from "../../tools/ci/gate.ts";
import { CORE_FOLDERS, SMOKE_TESTS } from "../../tools/ci/quick.ts";
import { CLIENT_PAGES } from "../../tools/docs/api_reference.ts";
import { EXTERNAL_USERS, LAYERS, MODULES } from "../../tools/layers.ts";
import { sourceFiles } from "../../tools/source_files.ts";
import { LONG_TESTS } from "../../tools/test_files.ts";

const FILES = sourceFiles(".", ".", /./);

/** The starts of paths that each table has. */
const TABLES = {
  "gate.ts": gateJobs().flatMap(({ files }) => files),
  "layers.ts": [
    ...LAYERS.flatMap(({ names }) => names.map((name) => `src/${name}`)),
    ...Object.entries(MODULES).flatMap(([path, { importsOnly = [] }]) => [path, ...importsOnly]),
    ...EXTERNAL_USERS,
  ],
  "quick.ts": [...CORE_FOLDERS, ...Object.keys(SMOKE_TESTS)],
  "test_files.ts": LONG_TESTS,
  "on_node.txt and on_bun.txt": fullJobs(1).flatMap(({ files }) => files),
  "check_examples.ts": [WORKERS_ONLY],
  "api_reference.ts": CLIENT_PAGES.map(({ path }) => `src${path}`),
};

for (const [table, starts] of Object.entries(TABLES)) {
  Deno.test(`each path in ${table} matches a file`, () => {
    assertEquals(starts.filter((start) => !FILES.some((file) => file.startsWith(start))), []);
  });
}
