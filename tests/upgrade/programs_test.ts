/** The programs of each release's manual and demos, against this checkout. */
import { assert, assertEquals } from "@std/assert";
import { cpSync, existsSync } from "node:fs";
import { deno } from "../../tools/release/npm_package.ts";
import { runDeno } from "../../tools/run_deno.ts";
import { type Example, examplesIn, pagesOf } from "../docs/examples.ts";
import { DENO, runPage } from "../docs/run_page.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { cachedRelease, checkOut, hasHistory, RELEASES, ROOT } from "./releases.ts";
import { sampleOfReleases } from "../support/gate.ts";

const CONFIG = `--config=${ROOT}/deno.json`;
/** The demos that import the package by name, where a release has them. */
const DEMOS = [
  "counter.ts",
  "serverless.ts",
  "sqlite_storage.ts",
  "cart/main.ts",
  "worker/main.ts",
];
/** Releases whose manual shows no output. Their programs check their own results. */
const WITHOUT_OUTPUT = ["0.1.0", "0.2.0"];
/** A package that readers of earlier manuals installed themselves. */
const WS = "npm:ws@8.18.3";
const LOOSE_USAGE = "tests/upgrade/programs/loose_usage.ts";

const ignore = !hasHistory;

/** The examples of a page. Only the releases that show output have transcripts that can run. */
function examplesOn(version: string, root: string, page: string): Example[] {
  const markdown = Deno.readTextFileSync(`${root}/${page}`).replaceAll('from "ws"', `from "${WS}"`);
  const hasTranscripts = !WITHOUT_OUTPUT.includes(version);
  return examplesIn(page, hasTranscripts ? markdown : markdown.replaceAll("```console", "```text"));
}

/** Those that run without a browser. */
function runnableOn(version: string, root: string, page: string): Example[] {
  const examples = examplesOn(version, root, page).filter(({ onlyIn }) =>
    !onlyIn?.startsWith("Browser")
  );
  if (!WITHOUT_OUTPUT.includes(version)) return examples;
  // The other programs of these releases only define a function.
  return examples.filter(({ text }) => text.includes("TestCluster"))
    .map((example) => ({ ...example, output: "…" }));
}

/**
 * Splits a page into groups that can run apart. A program that starts its own cluster in memory is
 * a group; the other examples share a server and a directory.
 */
function groupsOf(page: readonly Example[]): Example[][] {
  const runsAlone = ({ text }: Example) => text.includes("TestCluster.start(");
  return [page.filter((it) => !runsAlone(it)), ...page.filter(runsAlone).map((it) => [it])];
}

function keyOf(group: readonly Example[]): string {
  return JSON.stringify(
    group.map(({ text, output, isInterrupted }) => [text, output, isInterrupted]),
  );
}

/** The groups that need no further run. `tests/docs/` runs those of this checkout. */
const covered = new Set(
  pagesOf(ROOT).flatMap((page) => groupsOf(runnableOn("", ROOT, page))).map(keyOf),
);

// One run for all releases, because checking the package takes most of the time.
Deno.test("the programs of every release type-check", { ignore }, async () => {
  const directory = tempDirectory();
  const files = [`${ROOT}/tests/upgrade/job_types.ts`, `${ROOT}/${LOOSE_USAGE}`];
  for (const [version, commit] of Object.entries(RELEASES)) {
    const { root } = await cachedRelease(commit);
    cpSync(`${root}/demo`, `${directory}/${version}/demo`, { recursive: true });
    const programs = pagesOf(root).flatMap((page) => examplesOn(version, root, page))
      .filter(({ kind }) => kind === "program");
    for (const { name, text } of programs) {
      await Deno.writeTextFile(`${directory}/${version}/${name}`, text);
    }
    const demos = DEMOS.map((name) => `demo/${name}`).filter((it) => existsSync(`${root}/${it}`));
    assert(programs.length > 30 && demos.length > 0);
    files.push(...[...programs.map(({ name }) => name), ...demos].map((it) => `${version}/${it}`));
  }
  await deno(directory, "check", "--quiet", "--no-lock", CONFIG, ...files);
});

for (const [version, commit] of sampleOfReleases(Object.entries(RELEASES))) {
  Deno.test(`the examples of ${version} run as its manual shows`, {
    ignore: ignore || lacks("curl", "etcdctl"),
  }, async () => {
    const { root } = await cachedRelease(commit);
    const pages = pagesOf(root).map((page) => runnableOn(version, root, page));
    assert(pages.flat().length > 20);
    const problems: string[] = [];
    for (const group of pages.flatMap(groupsOf)) {
      if (covered.has(keyOf(group))) continue;
      covered.add(keyOf(group));
      problems.push(...await runPage(group, DENO, tempDirectory()));
    }
    if (problems.length > 0) throw new Error(problems.join("\n\n"));
  });
}

Deno.test("loose calls that 0.3.0 accepted type-check and run", { ignore }, async () => {
  const { root } = await checkOut(RELEASES["0.3.0"]);
  cpSync(`${ROOT}/${LOOSE_USAGE}`, `${root}/${LOOSE_USAGE}`);
  // The first test of this file checks its types against this checkout.
  for (const [tree, check] of [[root, "--check"], [ROOT, "--no-check"]]) {
    // The output includes standard error, and so any warning.
    const { output } = await runDeno(tree, [
      "run",
      "-qA",
      check,
      "--config=deno.json",
      LOOSE_USAGE,
    ]);
    assertEquals(output, "2 stored,ann true\n", tree);
  }
});
