/** The gate, which every change must pass. */
import { MUTANTS } from "../../tests/simulator/mutants/mutants.ts";
import { CONTRACT_RUNS } from "../contract_runs.ts";
import { testFiles } from "../test_files.ts";
import { commandJob, contractJob, fileJob, inRun, type Job, unitJobs } from "../test_jobs.ts";
import { isQuick } from "./quick.ts";

/** The jobs that the full run has too: the README's command, and the build that others need. */
export const FIRST_JOBS: readonly Job[] = [
  commandJob("npm test", "bash", ".ci/fresh", "npm", "test"),
  commandJob("build", "deno", "run", "-A", "--no-check", "tools/ci/build.ts"),
];

/** The steps of `deno task ok` for the source. The others check the examples and the tools. */
const CHECKS = [
  ["server modules"],
  ["web modules", "pure modules"],
  ["format", "lint", "layers", "tidy"],
  ["docs", "publish", "browser bundle", "script sizes"],
];

/** The runs of the contract that only repeat a host, in another browser engine. */
const REPEATED_HOST = /firefox|webkit/;

/** Every title contains the empty string. */
const WHOLE = [""];
const ONLY_MUTANTS: readonly string[] = [];

/**
 * Each file is a job, which runs the tests of its mutants and those whose titles contain a listed
 * text. Paths omit `tests/` and `_test.ts`.
 */
const GATE_TESTS: Readonly<Record<string, readonly string[]>> = {
  // Regression seeds
  "extras/jobs/job_simulation": ["regression seeds"],
  "differential/differential": ["Kvorum responds"],
  "fuzz/fuzz": ["hostile input"],
  "host/browser/simulation/simulation": WHOLE,
  "simulator/counters": WHOLE,
  "simulator/simulation": WHOLE,

  // Each release's stored data
  "integrations/cloudflare/previous_object": WHOLE,
  "upgrade/stored_members": WHOLE,
  "upgrade/stored_serverless": WHOLE,

  // The public API
  "package/api_report": WHOLE,
  "package/types": WHOLE,

  // Access
  "e2e/open_access": WHOLE,

  // Runtimes
  "package/runtimes": WHOLE,
  "runtimes/dead_connections": WHOLE,
  "runtimes/one_url": WHOLE,
  "runtimes/upgrade_offer": WHOLE,

  // Mutants
  "extras/bucket/conditions": ONLY_MUTANTS,
  "backend/serverless/deno_kv": ONLY_MUTANTS,
  "backend/serverless/expiry_backlog": ONLY_MUTANTS,
  "backend/serverless/indexeddb/indexeddb": ONLY_MUTANTS,
  "backend/serverless/ordered_simulation": ONLY_MUTANTS,
  "backend/serverless/paged/simulation": ONLY_MUTANTS,
  "backend/serverless/postgres": ONLY_MUTANTS,
  "backend/serverless/postgres_catch_up": ONLY_MUTANTS,
  "backend/serverless/postgres_ordered": ONLY_MUTANTS,
  "backend/serverless/sqlite/faults": ONLY_MUTANTS,
  "backend/serverless/sqlite/sqlite": ONLY_MUTANTS,
  "e2e/peers": ONLY_MUTANTS,
  "endurance/retained_memory": ONLY_MUTANTS,
  "host/browser/leaving": ONLY_MUTANTS,
  "host/browser/simulation/sign_out": ONLY_MUTANTS,
  "host/browser/simulation/user_scope": ONLY_MUTANTS,
  "server/cli/signal_targets": ONLY_MUTANTS,
  "integrations/cloudflare/access": ONLY_MUTANTS,
  "integrations/cloudflare/client/ended_requests": ONLY_MUTANTS,
  "integrations/cloudflare/object": ["reaches the store through the binding"],
  "integrations/cloudflare/overrides/plain_object": ONLY_MUTANTS,
  "integrations/cloudflare/overrides/subclass": ONLY_MUTANTS,
  "integrations/cloudflare/store/same_store": ONLY_MUTANTS,
  "runtimes/lock_command": ONLY_MUTANTS,
  "simulator/bad_links": ONLY_MUTANTS,
  "simulator/client_links": ONLY_MUTANTS,
  "simulator/endurance": ONLY_MUTANTS,
  "simulator/faulty_member": ONLY_MUTANTS,
  "simulator/pages": ONLY_MUTANTS,
  "simulator/peers_search": ONLY_MUTANTS,
  "simulator/regions": ONLY_MUTANTS,
  "simulator/server_search": ONLY_MUTANTS,
  "simulator/sole_url": ONLY_MUTANTS,
  "storage/lost_writes": ONLY_MUTANTS,

  // The rules of the gate
  "tools/gate": WHOLE,
  "tools/path_tables": WHOLE,
};

/** Whether the gate has a job for a test file. */
export function hasGateJob(file: string): boolean {
  return Object.keys(GATE_TESTS).some((name) => file === `tests/${name}_test.ts`);
}

/** The README's command, the other unit tests, the checks, the listed files and each host. */
export function gateJobs(): Job[] {
  const checks = CHECKS.map((steps) =>
    commandJob(`check ${steps.join(", ")}`, "deno", "task", "ok", ...steps)
  );
  const listed = Object.entries(GATE_TESTS).map(([name, titles]) => {
    const ofMutants = MUTANTS.filter(({ caughtBy }) => caughtBy[0] === `${name}_test.ts`)
      .map(({ caughtBy }) => caughtBy[1]);
    return fileJob(`tests/${name}_test.ts`, [...titles, ...ofMutants]);
  });
  const tests = [
    ...unitJobs(testFiles("tests").filter((file) => !isQuick(file))),
    ...listed,
    ...CONTRACT_RUNS.filter((run) => !REPEATED_HOST.test(run)).map(contractJob),
  ];
  return [...FIRST_JOBS, ...checks, ...inRun("gate", tests)];
}
