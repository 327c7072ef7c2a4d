/** A directly connected client whose tokens expire, hang or are rejected, in virtual time. */
import { assertEquals } from "@std/assert";
import { Session } from "../../src/client/mod.ts";
import { connectionStore, keyStore } from "../../src/client/stores/mod.ts";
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
