import { assert, assertEquals, assertNotEquals } from "@std/assert";
import type { Moment, ReplicaView } from "../../src/dashboard/picture/moment.ts";
import type { RivalView } from "../../demo/playground/rivals.ts";
import type { TrafficView } from "../../demo/playground/traffic.ts";
import { until } from "../support/until.ts";
import { ChromiumPage, pageWarnings } from "../support/chromium.ts";
import { DemoSite } from "../dashboard/demo_site.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { lacks } from "../support/programs.ts";
import "../support/no_warnings.ts";

const ignore = lacks("chromium");
/** Long enough for several rounds of an election. */
const PAUSE_MS = 6_000;

Deno.test("Playground runs five members in Chromium", { ignore }, async (t) => {
  await using site = await DemoSite.open(new URL("playground_page.ts", import.meta.url));
  await using chromium = await ChromiumPage.open(tempDirectory(), `${site.url}test.html`);
  const { page } = chromium;
  const errors: string[] = [];
  page.on("pageerror", (error) => errors.push(`${error.stack}`));
  const run = <T>(name: string, ...args: unknown[]): Promise<T> =>
    page.evaluate(`run.${name}(${args.map((arg) => JSON.stringify(arg)).join()})`);
  const moment = () => run<Moment>("moment");
  const reported = () => run<string[]>("reported");
  const view = async (name: string) =>
    (await moment()).replicas.find((each) => each.name === name)!;
  /** Waits for a running leader of the newest term, and returns its name. */
  const leader = async (): Promise<string> => {
    let found: ReplicaView | undefined;
    await until(async () => {
      const { replicas } = await moment();
      const running = replicas.filter(({ state }) => state === "running");
      const term = Math.max(...running.map(({ term }) => term));
      found = running.find((each) => each.role === "leader" && each.term === term);
      return found !== undefined;
    });
    return found!.name;
  };
  await t.step("elects a leader and writes", async () => {
    await run("open");
    await leader();
    await run("put", "a", "greeting", "hello");
    for (const name of "abcde") assertEquals(await run("get", name, "greeting"), "hello");
    for (const kind of ["vote", "entries", "answer"]) await until(() => run("hasSent", kind));
  });

  await t.step("survives a killed leader, which catches up after its restart", async () => {
    const old = await leader();
    await run("kill", old);
    await until(async () => (await view(old)).state === "stopped");
    const next = await leader();
    assertNotEquals(next, old);
    await run("put", next, "after", "the kill");
    await run("start", old);
    assertEquals(await run("get", old, "after"), "the kill");
    await until(async () => (await view(old)).state === "running");
  });

  await t.step("replaces a paused leader", async () => {
    const old = await leader();
    await run("forgetReported");
    await run("pause", old, PAUSE_MS);
    await until(async () => (await reported()).includes(`${old} follower`));
    assert((await reported()).includes(`${old} paused`));
    await until(async () =>
      (await reported()).some((it) => /leader$/.test(it) && it !== `${old} leader`)
    );
  });

  await t.step("makes a leader in a minority step down, and heals the partition", async () => {
    const old = await leader();
    const [friend, ...others] = [..."abcde"].filter((name) => name !== old);
    await run("split", [old, friend]);
    await until(async () => (await moment()).links.length === 6);
    await until(async () => (await view(old)).role !== "leader");
    await run("put", others[0], "split", "the majority's");
    await run("healAll");
    assertEquals(await run("get", friend, "split"), "the majority's");
    await until(async () => (await moment()).links.length === 0);
  });

  await t.step("transfers leadership", async () => {
    const old = await leader();
    const next = old === "a" ? "b" : "a";
    await run("lead", next);
    await until(async () => (await view(next)).role === "leader");
  });

  await t.step(
    "passes a lock between two clients, also after a member is killed",
    async () => {
      const holder = async () =>
        (await run<RivalView[]>("rivals")).find(({ state }) => state === "holds");
      await run("compete");
      const tokens: number[] = [];
      for (const name of ["a", "b"]) {
        await until(async () => (await holder())?.name === name);
        tokens.push((await holder())?.token ?? 0);
      }
      await run("kill", "a");
      await until(async () => {
        const [a, b] = await run<RivalView[]>("rivals");
        return a.state === "out" && b.state === "holds" && b.token! > Math.max(...tokens);
      });
      await run("start", "a");
      await until(async () => (await holder())?.name === "a");
      await run("endRivalry");
      assertEquals(await holder(), undefined);
    },
  );

  await t.step("sends a snapshot to a member that missed much traffic", async () => {
    await run("kill", "e");
    const before = await view("e");
    await run("load", 400);
    await until(async () => (await view("a")).commitIndex > before.lastIndex + 200);
    await until(async () => (await run<TrafficView>("traffic"))?.acknowledged > 0);
    await run("endTraffic");
    assertEquals((await run<TrafficView>("traffic")).failed, 0);
    await run("start", "e");
    await until(async () => (await view("e")).commitIndex >= before.lastIndex + 200);
    await until(() => run("hasSent", "snapshot to e"));
  });

  await t.step("has a cluster of its own in each tab, which a reload keeps", async () => {
    const other = await page.context().newPage();
    await other.goto(`${site.url}test.html`);
    await other.evaluate("sessionStorage.setItem('kvorum-stage', '1')"); // As in a duplicated tab.
    await other.evaluate("run.open()");
    assertEquals(await other.evaluate("run.get('a', 'greeting')"), undefined);
    await page.reload();
    await run("open");
    assertEquals(await run("get", "c", "greeting"), "hello");
    await other.close();
  });

  await t.step("resets to an empty cluster", async () => {
    await run("reset");
    assertEquals(await run("get", "c", "greeting"), undefined);
    assert((await view("c")).lastIndex < 20);
  });
  assertEquals(errors, []);
  // A member rightly reports a partition that lasts for some seconds, as on a slow machine.
  const isPartition = (text) => text.includes("No leader is known. This member cannot connect");
  pageWarnings.push(...pageWarnings.splice(0).filter((text) => !isPartition(text)));
});
