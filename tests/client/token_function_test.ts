/** A directly connected client whose tokens expire, hang or are rejected, in virtual time. */
import { assertEquals, assertLess } from "@std/assert";
import { Session } from "../../src/client/mod.ts";
import { connectionStore, keyStore } from "../../src/integrations/stores/mod.ts";
import { withSite } from "../host/browser/simulation/site.ts";

function recordStates(client): string[] {
  const store = connectionStore(client);
  const states: string[] = [];
  store.subscribe(() => states.push(store.getSnapshot().error?.code ?? store.getSnapshot().value));
  return states;
}

Deno.test("connectionStore() stays connected when a token expires", () =>
  withSite(1, async ({ connectWith, tokenOf, deployment }) => {
    let hasExtra = false;
    const client = connectWith(() => tokenOf("ann", { hasExtra }));
    const states = recordStates(client);
    const views = ["ann/secret", "extra/ann"].map((key) => keyStore(client, key));
    for (const view of views) view.subscribe(() => {});
    await deployment.sleep(5_000);
    hasExtra = true;
    await deployment.sleep(60_000);
    assertEquals(states, ["connected"]);
    assertEquals(views.map((it) => it.getSnapshot().value), ["secret of ann", "extra of ann"]);
  }));

Deno.test("connectionStore() reports a rejected token with its own code", () =>
  withSite(1, async ({ connectWith, tokenOf, deployment }) => {
    let token = "Bad Gateway";
    const client = connectWith(() => token);
    const states = recordStates(client);
    await deployment.sleep(5_000);
    token = await tokenOf("ann");
    await client.get("ann/secret");
    assertEquals(states, ["UNAUTHENTICATED", "connected"]);
  }));

Deno.test("a session outlasts one hung token request at each login", () =>
  withSite(1, async ({ connectWith, tokenOf, deployment }) => {
    let requests = 0;
    const client = connectWith(() => ++requests % 2 === 0 ? new Promise(() => {}) : tokenOf("ann"));
    const session = await Session.open(client, { ttlSeconds: 10 });
    await deployment.sleep(60_000);
    assertEquals([session.isLive, requests], [true, 5]);
  }));

Deno.test("a session outlasts a slow token function that refuses overlapping calls", () =>
  withSite(1, async ({ connectWith, tokenOf, deployment }) => {
    let isRunning = false;
    const client = connectWith(async () => {
      if (isRunning) throw new Error("A refresh is in progress");
      isRunning = true;
      await deployment.sleep(4_000);
      isRunning = false;
      return await tokenOf("ann");
    });
    const session = await Session.open(client, { ttlSeconds: 10 });
    await deployment.sleep(60_000);
    assertEquals(session.isLive, true);
  }));

Deno.test("a session outlasts a slow token function that aborts its previous call", () =>
  withSite(1, async ({ connectWith, tokenOf, deployment }) => {
    let newest = 0;
    const client = connectWith(async () => {
      const request = ++newest;
      await deployment.sleep(4_000);
      if (request !== newest) throw new Error("A newer request has aborted this one");
      return await tokenOf("ann");
    });
    const session = await Session.open(client, { ttlSeconds: 10 });
    await deployment.sleep(60_000);
    assertEquals(session.isLive, true);
  }));

Deno.test("the token of a login that has timed out does not cause a write to be applied twice", () =>
  withSite(1, async ({ connectWith, tokenOf, deployment, root }) => {
    const late = Promise.withResolvers<string>();
    const results = [
      () => late.promise,
      () => Promise.reject(new Error("No token")),
      () => tokenOf("bob"),
    ];
    let dropsResponses = false;
    const client = connectWith(() => results.shift()?.() ?? tokenOf("ann"), (channel) => {
      dropsResponses = false;
      const start = channel.start.bind(channel);
      channel.start = (handler) =>
        start({ ...handler, onMessage: (bytes) => dropsResponses || handler.onMessage(bytes) });
    });
    await client.get("bob/secret", { deadlineMs: 30_000 });
    late.resolve(await tokenOf("ann"));
    await deployment.sleep(100);

    dropsResponses = true;
    const outcome = await client.put("team/once", "").then(() => "written", ({ name }) => name);
    assertEquals([outcome, (await root.get("team/once")).version], ["OutcomeUnknownError", 1]);
  }));

Deno.test("a client backs off from tokens that expire at once", () =>
  withSite(1, async ({ connectWith, tokenOf, deployment }) => {
    let requests = 0;
    const client = connectWith(async () => {
      requests++;
      const token = await tokenOf("ann", { ttlSeconds: 1 });
      await deployment.sleep(900);
      return token;
    });
    keyStore(client, "ann/secret").subscribe(() => {});
    await deployment.sleep(60_000);
    assertLess(requests, 40);
  }));
