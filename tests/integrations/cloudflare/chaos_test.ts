/**
 * The linearizability, watch and lock checks, against an object that is evicted, aborted and
 * killed.
 */
import { assert, assertEquals } from "@std/assert";
import { SeededPrng } from "../../../src/base/prng.ts";
import { GrpcCode, RpcError } from "../../../src/base/rpc_error.ts";
import { connect } from "../../../src/client/mod.ts";
import { PLATFORM_CLOCK as clock } from "../../../src/platform/clock.ts";
import { attempt, type PlainStore, Registers } from "../../backend/serverless/registers.ts";
import { chaos, historyOf } from "../../chaos/chaos.ts";
import { type Environment, sleep } from "../../chaos/environment.ts";
import { REMINDED } from "../../chaos/reminders.ts";
import { runtimesIgnored as ignore } from "../../runtimes/runtimes.ts";
import { bundleProgram } from "../../support/bundle_program.ts";
import { SEED } from "../../support/seed.ts";
import { sized } from "../../support/size.ts";
import { Workerd } from "./workerd.ts";

const RESTARTS = sized(6, 48);
const OBJECT = "Open/chaos";

/** Delays the clients' traffic on demand, because the runtime evicts only an idle object. */
class Gate {
  opened: Promise<unknown> = Promise.resolve();

  webSocket = (url: string): WebSocket => {
    const socket = new WebSocket(url);
    const send = socket.send.bind(socket);
    socket.send = (data: string | Uint8Array<ArrayBuffer>) => {
      const copy = data.slice();
      this.opened.then(() => socket.readyState === WebSocket.OPEN && send(copy));
    };
    return socket;
  };
}

/** Uses the JSON API, whose writes carry no request identity. */
function plainStore(url: string, gate: Gate): PlainStore {
  const call = async (path: string, request: object) => {
    await gate.opened;
    try {
      // Deno resends any other body if a reused connection closes, which would repeat a write.
      const body = new Blob([JSON.stringify(request)]).stream().pipeThrough(new TransformStream());
      const response = await fetch(url + path, { method: "POST", body });
      const text = await response.text();
      assert(response.ok, text);
      const { kvs } = JSON.parse(text);
      return kvs === undefined ? null : atob(kvs[0].value);
    } catch (cause) {
      throw new RpcError(GrpcCode.UNAVAILABLE, "no response", { cause });
    }
  };
  return {
    put: (key, value) => call("/v3/kv/put", { key: btoa(key), value: btoa(value) }),
    get: (key) => call("/v3/kv/range", { key: btoa(key) }),
  };
}

Deno.test("outside clients of a restarting Durable Object lose nothing", { ignore }, async () => {
  await using workerd = await Workerd.start();
  const url = workerd.urlOf(OBJECT);
  const prng = new SeededPrng(SEED);
  const gate = new Gate();
  const { webSocket } = gate;
  const env: Environment = { clock, prng, links: [], connect: () => connect(url, { webSocket }) };
  const store = plainStore(url, gate);
  const registers = new Registers();
  await using truth = connect(url, { deadlineMs: 60_000 });

  const restart = async () => {
    for (let i = 0; i < RESTARTS; i++) {
      // Large values make snapshots and trims frequent.
      await attempt(env, store.put("filler", "x".repeat(i < 6 ? 400_000 : 150_000)));
      await sleep(env, 200 + prng.next() * 600);
      const how = ["hibernate", "abort", "kill", "evict", "hibernate", "kill"][i % 6];
      if (how === "kill") await workerd.restart();
      else if (how === "abort") await workerd.run(how, OBJECT);
      else assertEquals(await (gate.opened = workerd.run(how, OBJECT)), null);
    }
  };
  const findings = await chaos(env, {
    truth,
    async scenario() {
      const end = new AbortController();
      await Promise.all([
        restart().finally(() => end.abort()),
        ...[0, 1, 2].map(() => registers.run(env, () => store, end.signal)),
      ]);
    },
  });
  const written = await historyOf(truth, "register/", Infinity);
  registers.check(written.map(({ value }) => value), findings);
  assertEquals(findings.violations, []);
  for (const what of ["writes", "register writes", "locks held", ...sized([], REMINDED)]) {
    assert(findings.counts.has(what), `no ${what}: ${findings}`);
  }
  assertEquals(workerd.log.match(/kvorum: .*/g), null);
});

Deno.test("binding clients of a restarting Durable Object lose nothing", { ignore }, async () => {
  const script = await bundleProgram(new URL("./chaos_worker.ts", import.meta.url));
  await using workerd = await Workerd.start(script, { Open: "Open" });
  const request = JSON.stringify({ seed: SEED, restarts: RESTARTS });
  const { violations, counts } = await workerd.run("chaos", OBJECT, request);
  assertEquals(violations, []);
  assert(counts.writes > 0 && counts["locks held"] > 0, JSON.stringify(counts));
  assertEquals(sized([], REMINDED).filter((what) => !counts[what]), []);
  assertEquals(workerd.log.match(/kvorum: .*/g), null);
});
