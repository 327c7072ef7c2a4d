/**
 * The client's tests, bundled for Node.js, Bun and browsers. The first import defines `Deno.test`,
 * so keep the order.
 */
import { registered } from "./registry.ts";
import { MultiplexServer } from "../support/multiplex_server.ts";
import { connect } from "../../src/client/mod.ts";
import { transportSuite } from "../client/transport_suite.ts";
import "../client/recipes/barriers/barrier_test.ts";
import "../client/recipes/barriers/double_barrier_test.ts";
import "../client/recipes/locks/election_test.ts";
import "../client/recipes/locks/lead_test.ts";
import "../client/recipes/live/live_test.ts";
import "../client/recipes/locks/lock_call_test.ts";
import "../client/recipes/locks/lock_test.ts";
import "../extras/jobs/queue_test.ts";
import "../extras/rate_limits/rate_limit_test.ts";
import "../client/recipes/locks/read_write_lock_test.ts";
import "../extras/schedules/schedule_test.ts";
import "../client/recipes/live/services_test.ts";
import "../client/recipes/sessions/session_test.ts";
import "../client/recipes/stm/stm_test.ts";
import "../extras/jobs/work_test.ts";
import "../testing/test_cluster_test.ts";
import { testSockets } from "./sockets.ts";

transportSuite("connect() inside one program", (member) => {
  const server = new MultiplexServer({ backend: member });
  const client = connect(() => server.connect());
  return Promise.resolve({
    client,
    member,
    async [Symbol.asyncDispose]() {
      await client.close();
      server.close();
    },
  });
});

/** The outcome of a run. */
export interface SuiteResult {
  readonly passed: number;
  /** The name and error of each failed test. */
  readonly failures: readonly string[];
}

/** Runs all tests. `url` is the endpoint of a real cluster. */
export async function runSuite(url: string): Promise<SuiteResult> {
  const tests = [...registered, ...testSockets(url)];
  const failures: string[] = [];
  for (const { name, fn } of tests) {
    Reflect.set(globalThis, "running", name);
    try {
      await fn();
    } catch (error) {
      failures.push(`${name}: ${error instanceof Error ? error.stack : error}`);
    }
  }
  return { passed: tests.length - failures.length, failures };
}

// A page calls `runSuite` itself. A process receives the endpoint as an argument.
Object.assign(globalThis, { runSuite });
const url = (globalThis as { process?: { argv: string[] } }).process?.argv[2];
if (url !== undefined) {
  const result = await runSuite(url);
  // deno-lint-ignore no-console
  console.log(JSON.stringify(result));
}
