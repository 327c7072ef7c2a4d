/**
 * Sends random request sequences to Kvorum and a real etcd. Responses, errors and events must
 * match, except for the known differences. A failure is shrunk to the shortest sequence.
 */
import { SERVER_RUNTIME } from "../support/server_runtime.ts";
import { assert, assertEquals } from "@std/assert";
import fc from "../support/packages/fast_check.ts";
import { lacks } from "../support/programs.ts";
import { SEED } from "../support/seed.ts";
import { etcdctl } from "../etcdctl/etcdctl.ts";
import { postgresIgnored, PostgresServer } from "../backend/serverless/postgres_server.ts";
import { IS_FULL, sized } from "../support/size.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { Workerd } from "../integrations/cloudflare/workerd.ts";
import { runtimesIgnored } from "../runtimes/runtimes.ts";
import { type Comparison, report } from "./comparison.ts";
import { callSequence, historySequence, watchSequence } from "./generator.ts";
import { KNOWN_DIFFERENCES } from "./known_differences.ts";
import { REGRESSIONS } from "./regressions.ts";
import { type Sequence, toCurl } from "./sequence.ts";
import { ServerPair } from "./server_pair.ts";

/** How many sequences of calls and of watches a search tries, and the requests they must yield. */
interface SearchSize {
  readonly calls: number;
  readonly watches: number;
  readonly requestsMin: number;
}

const SHORT_SEARCH: SearchSize = { calls: 60, watches: 12, requestsMin: 1_500 };
const LONG_SEARCH: SearchSize = { calls: 200, watches: 40, requestsMin: 8_000 };

/** Time limit for shrinking a difference. The search has none, so a slow machine cannot fail it. */
const SHRINK_MS_MAX = 120_000;

const HASHED_HISTORIES = 10;
/** A difference counts only if it recurs within this many retries. */
const CONFIRMATIONS = 3;

/** Searches random sequences for a difference, and shrinks it. */
async function searchDifference(
  comparison: Comparison,
  sequence: fc.Arbitrary<Sequence>,
  numRuns: number,
): Promise<void> {
  let shrinkEndMs = Infinity;
  const property = fc.property(sequence, async (sequence) => {
    if (performance.now() > shrinkEndMs) return;
    if (await comparison.differ(sequence) === null) return;
    // Confirm it, because a stalled machine can expire a lease on only one server.
    for (let i = 0; i < CONFIRMATIONS; i++) {
      const difference = await comparison.differ(sequence);
      if (difference === null) continue;
      shrinkEndMs = Math.min(shrinkEndMs, performance.now() + SHRINK_MS_MAX);
      throw new Error(`The two differ\n${report(sequence, difference)}`);
    }
  });
  await fc.assert(property, { seed: SEED, numRuns });
}

/**
 * Both servers' HashKV values. Puts a key first, because with no live key etcd's hash depends on
 * how far its compaction has progressed.
 */
async function historyHashes({ clientUrls }: ServerPair): Promise<number[]> {
  const body = JSON.stringify({ key: btoa("alive"), value: btoa("alive") });
  for (const url of clientUrls) {
    const response = await fetch(`${url}/v3/kv/put`, { method: "POST", body });
    assert(response.ok, await response.text());
  }
  const args = ["endpoint", "hashkv", "--write-out=json"];
  const { stdout } = await etcdctl(clientUrls.join(","), { args });
  const responses: { HashKV: { hash: number } }[] = JSON.parse(stdout);
  return responses.map(({ HashKV }) => HashKV.hash);
}

/**
 * @param flags Kvorum's flags for the pair that gets the calls, then for the pair that gets the
 * watches.
 */
async function compare(t: Deno.TestContext, ...flags: (string[] | undefined)[]): Promise<void> {
  await using resources = new AsyncDisposableStack();
  const [forCalls, forWatches] = await Promise.all(flags.map((each) => ServerPair.start(each)));
  await comparePairs(t, resources.use(forCalls), resources.use(forWatches));
}

async function comparePairs(
  t: Deno.TestContext,
  forCalls: ServerPair,
  forWatches: ServerPair,
  { hasGrpc = true } = {},
): Promise<void> {
  const size = sized(SHORT_SEARCH, LONG_SEARCH);
  const { comparison } = forCalls;

  for (const [name, sequence] of Object.entries(REGRESSIONS)) {
    await t.step(name, async () => {
      const difference = await comparison.differ(sequence);
      assert(difference === null, report(sequence, difference ?? ""));
    });
  }
  for (const known of KNOWN_DIFFERENCES) {
    await t.step(`known: ${known.what}`, async () => {
      const before = comparison.met.get(known) ?? 0;
      assertEquals(await comparison.differ(known.example), null);
      assertEquals(comparison.met.get(known), before + 1, "The servers no longer differ");
    });
  }
  await t.step(`random sequences of seed ${SEED}`, async () => {
    await Promise.all([
      searchDifference(comparison, callSequence, size.calls),
      searchDifference(forWatches.comparison, watchSequence, size.watches),
    ]);
    const requests = comparison.requests + forWatches.comparison.requests;
    assert(requests >= size.requestsMin, `Only ${requests} requests were compared`);
  });
  if (!hasGrpc) return;
  await t.step({
    name: "equal histories have equal hashes",
    ignore: lacks("etcdctl"),
    async fn() {
      for (
        const sequence of await fc.sample(historySequence, {
          seed: SEED,
          numRuns: HASHED_HISTORIES,
        })
      ) {
        const difference = await comparison.differ(sequence);
        assert(difference === null, report(sequence, difference ?? ""));
        const [ours, theirs] = await historyHashes(forCalls);
        assertEquals(ours, theirs, toCurl(sequence));
      }
    },
  });
}

Deno.test({
  name: "Kvorum responds to random request sequences as etcd does",
  ignore: lacks("etcd"),
  fn: (t) => compare(t, undefined, undefined),
});

Deno.test({
  name: "A serverless store responds to random request sequences as etcd does",
  ignore: lacks("etcd") || postgresIgnored,
  async fn(t) {
    await using postgres = await PostgresServer.create("fsync=off");
    const local = SERVER_RUNTIME === "deno" ? "file" : "sqlite";
    const backends = [`${local}:${tempDirectory()}/kv`, postgres.url];
    for (let round = 0; round < sized(1, 2); round++, backends.reverse()) {
      const flags = ["--backend-name", `${round}`, "--auto-compaction-retention", "0"];
      await compare(t, ...backends.map((backend) => ["--backend", backend, ...flags]));
    }
  },
});

// The object restarts hundreds of times, even in a short search.
if (IS_FULL) {
  Deno.test({
    name: "a Durable Object responds as etcd does while it is evicted, aborted and killed",
    ignore: lacks("etcd") || runtimesIgnored,
    async fn(t) {
      await using resources = new AsyncDisposableStack();
      const start = async () => {
        const workerd = resources.use(await Workerd.start());
        const pair = resources.use(await ServerPair.start(workerd.url));
        const { comparison } = pair;
        const differ = comparison.differ.bind(comparison);
        let count = 0;
        comparison.differ = async (sequence) => {
          if (++count % 10 === 0) {
            comparison.disconnect();
            await workerd.restart();
          }
          // A restart would end the HTTP stream of a watch, which etcd's JSON API does not resume.
          const hasWatch = sequence.some(({ kind }) => kind !== "call");
          await workerd.run("restartEvery", "Open/root", hasWatch ? "Infinity" : "23");
          await workerd.run("abort", "Open/root");
          return await differ(sequence);
        };
        return pair;
      };
      await comparePairs(t, await start(), await start(), { hasGrpc: false });
    },
  });
}
