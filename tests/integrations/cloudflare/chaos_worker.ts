// deno-lint-ignore-file explicit-module-boundary-types
// @ts-nocheck -- the types of the Workers runtime are not installed
/** Runs the chaos load inside a request, through the binding, while the object restarts. */
import unsafe from "workerd:unsafe";
import { connectObject, KvorumObject } from "@kvorum/kvorum/cloudflare";
import { SeededPrng } from "../../../src/base/prng.ts";
import { PLATFORM_CLOCK as clock } from "../../../src/platform/clock.ts";
import { chaos } from "../../chaos/chaos.ts";
import { sleep } from "../../chaos/environment.ts";

export class Open extends KvorumObject {
  constructor(state, env) {
    super(state, env, { retainedRevisions: Infinity, cacheBytes: 65_536 });
  }
  abort() {
    this.ctx.abort("aborted by the test");
  }
}

/**
 * How long an eviction competes with the load for an idle moment. The runtime gives up after 30 s.
 */
const CONTENDED_MS = 15_000;

/** While this is set, the clients' new calls wait for it. */
let eviction = null;

function connectGated(stub) {
  const client = connectObject(stub);
  const call = client.transport.call.bind(client.transport);
  client.transport.call = (...args) => eviction?.then(() => call(...args)) ?? call(...args);
  return client;
}

/** The runtime evicts only an idle object, so this delays new calls if the object stays busy. */
async function evict(stub, webSockets) {
  const evicted = unsafe.evict(stub, { webSockets });
  const timer = clock.after(CONTENDED_MS, () => eviction = Promise.allSettled([evicted]));
  try {
    await evicted;
  } finally {
    timer.stop();
    eviction = null;
  }
}

export default {
  async fetch(request, bindings) {
    const { seed, restarts } = await request.json();
    const stub = () => bindings.Open.getByName("chaos");
    const prng = new SeededPrng(seed);
    const env = { clock, prng, links: [], connect: () => connectGated(stub()) };
    await using truth = connectObject(stub(), { deadlineMs: 60_000 });
    const { violations, counts } = await chaos(env, {
      truth,
      async scenario() {
        for (let i = 0; i < restarts; i++) {
          await sleep(env, 200 + prng.next() * 600);
          if (i % 2 === 0) await stub().abort().catch((error) => error);
          else await evict(stub(), i % 4 === 1 ? "hibernate" : "close");
        }
      },
    });
    return Response.json({ violations, counts: Object.fromEntries(counts) });
  },
};
