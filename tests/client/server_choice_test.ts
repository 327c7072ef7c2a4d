import { assert, assertEquals } from "@std/assert";
import fc from "../support/packages/fast_check.ts";
import { KvorumError } from "../../src/client/errors.ts";
import { ServerChoice } from "../../src/client/transport/server_choice.ts";

const UNAVAILABLE = new KvorumError("UNAVAILABLE", "etcdserver: no leader", { retryable: true });
const SERVERS = ["a", "b", "c", "d", "e"];

const server = fc.constantFrom(...SERVERS);
/** Without a server, an event concerns the one in use, as most do. */
const subject = fc.option(server, { freq: 2, nil: undefined });
const event = fc.oneof(
  fc.record({ is: fc.constant("cluster ID"), subject, clusterId: fc.bigInt(0n, 2n) }),
  fc.record({ is: fc.constant("failure"), subject, servedMs: fc.constantFrom(0, 1_000) }),
  fc.record({ is: fc.constant("error"), subject }),
  fc.record({ is: fc.constant("chosen"), subject }),
  fc.record({ is: fc.constant("discovered"), servers: fc.array(server) }),
);

/** Applies events in any order, and calls `check` after each with the state before it. */
function forAnyEvents(check) {
  const events = fc.array(event, { maxLength: 60, size: "max" });
  const property = fc.property(fc.integer({ min: 1, max: 3 }), events, (count, events) => {
    const configured = SERVERS.slice(0, count);
    const choice = new ServerChoice(configured, 0);
    const memory = {};
    for (const [i, event] of events.entries()) {
      const { server, clusterId } = choice;
      const about = event.subject ?? server;
      const result = {
        "cluster ID": () => choice.onClusterId(about, event.clusterId),
        "failure": () => choice.onFailure(about, event.servedMs),
        "error": () => choice.onError(about, UNAVAILABLE, 100 * i),
        "chosen": () => choice.onChosen(about),
        "discovered": () => choice.onDiscovered(event.servers),
      }[event.is]();
      check({ choice, configured, event, about, result, before: { server, clusterId }, memory });
    }
  });
  return fc.assert(property, { numRuns: 300 });
}

Deno.test("ServerChoice keeps its configured servers, and leaves one only for a reason", async () => {
  await forAnyEvents(({ choice, configured, event, about, before }) => {
    assertEquals(choice.servers.slice(0, configured.length), configured);
    assertEquals(new Set(choice.servers).size, choice.servers.length);
    assert(choice.servers.includes(choice.server));
    const hasFailed = event.is === "failure" && about === before.server;
    if (hasFailed) assertEquals(choice.server === before.server, choice.servers.length === 1);
    else assertEquals(choice.server, event.is === "chosen" ? about : before.server);
  });
});

Deno.test("ServerChoice verifies a server only by its own report of the client's cluster", async () => {
  await forAnyEvents(({ choice, event, about, before, memory }) => {
    if (choice.server !== before.server) memory.reported = undefined;
    if (event.is === "cluster ID" && about === choice.server) memory.reported = event.clusterId;
    if (choice.needsVerification || choice.servers.length === 1 || choice.clusterId === 0n) return;
    assertEquals(memory.reported, choice.clusterId);
  });
});

Deno.test("ServerChoice changes its cluster only after it has missed it at all other servers", async () => {
  await forAnyEvents(({ choice, event, about, result, before, memory }) => {
    if (event.is === "failure" && about === before.server) (memory.failed ??= new Set()).add(about);
    assertEquals(
      result === "replaced",
      before.clusterId !== 0n && choice.clusterId !== before.clusterId,
    );
    const untried = choice.servers.filter((it) => it !== about && !memory.failed?.has(it));
    if (result === "replaced") assertEquals(untried, []);
    if (result === "replaced" || result === "same") memory.failed?.clear();
  });
});

Deno.test("ServerChoice takes a new cluster only from a server that has served the old one", async () => {
  await forAnyEvents(({ about, result, memory }) => {
    memory.served ??= new Set();
    if (result === "replaced") {
      assert(memory.served.has(about));
      memory.served.clear();
    }
    if (result === "replaced" || result === "same") memory.served.add(about);
  });
});

Deno.test("ServerChoice leaves for an error at most twice a second, and never a sole server", () => {
  const choice = new ServerChoice(["a"], 0);
  assertEquals(choice.onError("a", UNAVAILABLE, 0), "stay");
  choice.onDiscovered(["b"]);
  assertEquals(choice.onError("b", UNAVAILABLE, 0), "stay");
  const decisions = [0, 499, 500, 999].map((nowMs) => choice.onError("a", UNAVAILABLE, nowMs));
  assertEquals(decisions, ["leave", "stay", "leave", "stay"]);
});
