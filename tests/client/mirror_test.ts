import { assertEquals, assertRejects } from "@std/assert";
import fc from "../support/packages/fast_check.ts";
import { MultiplexServer } from "../support/multiplex_server.ts";
import {
  connect,
  type KvorumClient,
  KvorumError,
  mirror,
  type MirrorOptions,
  type MirrorProgress,
  namespaced,
  op,
  status,
} from "../../src/client/mod.ts";
import { LocalMember } from "../support/local_member.ts";
import { intercept } from "./recipes/intercept.ts";
import { sized } from "../support/size.ts";

async function withTwo(
  run: (source: KvorumClient, target: KvorumClient) => Promise<void>,
): Promise<void> {
  using sourceMember = new LocalMember();
  using targetMember = new LocalMember();
  using first = new MultiplexServer({ backend: sourceMember });
  using second = new MultiplexServer({ backend: targetMember });
  await using source = connect(() => first.connect());
  await using target = connect(() => second.connect());
  await run(source, target);
}

async function contents(client: KvorumClient, prefix = ""): Promise<Record<string, string>> {
  const { kvs } = await client.range({ prefix });
  return Object.fromEntries(kvs.map((kv) => [kv.name.slice(prefix.length), kv.text()]));
}

/** Mirrors until the target has reached a revision. */
async function mirrorUntil(
  source: KvorumClient,
  target: KvorumClient,
  revision: number,
  options: MirrorOptions = { all: true },
): Promise<MirrorProgress[]> {
  const steps: MirrorProgress[] = [];
  for await (const progress of mirror(source, target, options)) {
    steps.push(progress);
    if (progress.revision >= revision) break;
  }
  return steps;
}

Deno.test("mirror() copies missing keys, deletes extra ones, and then applies changes", () =>
  withTwo(async (source, target) => {
    await source.put("a/1", "one");
    await source.put("a/2", "two");
    await source.put("b", "not below");
    await target.put("x/2", "two");
    await target.put("x/0", "stale");
    await target.put("x/9", "stale");
    await target.put("y", "untouched");
    const steps = mirror(source, target, {
      prefix: "a/",
      destPrefix: "x/",
      all: true,
      progressKey: "at",
    });
    const base = (await steps.next()).value;
    assertEquals(base, { type: "base", revision: 4, puts: 1, deletes: 2 });
    await source.txn().do(op.put("a/3", "three"), op.delete("a/1"), op.put("b", "2")).commit();
    const change = (await steps.next()).value;
    assertEquals(change, { type: "change", revision: 5, puts: 1, deletes: 1 });
    await steps.return();
    assertEquals(await contents(target, "x/"), { 2: "two", 3: "three" });
    assertEquals(await contents(target, "y"), { "": "untouched" });
  }));

Deno.test("mirror() writes nothing on a first run if the target has keys of its own", () =>
  withTwo(async (source, target) => {
    // The copies that precede the target's own key fill several transactions.
    await Promise.all(Array.from({ length: 300 }, (_, i) => source.put(`k/a${i}`, "")));
    await target.put("k/z", "own");
    const steps = mirror(source, target, { prefix: "k/", progressKey: "at" });
    await assertRejects(() => steps.next(), KvorumError, "{ all: true }");
    assertEquals(await contents(target), { "k/z": "own" });
  }));

Deno.test("mirror() deletes no key for the progress of other prefixes", () =>
  withTwo(async (source, target) => {
    const { revision } = await source.put("app/a", "");
    await target.put("prod/own", "");
    const options = { prefix: "app/", destPrefix: "test/", progressKey: "at", all: true };
    await mirrorUntil(source, target, revision, options);
    const before = await contents(target);
    for (const change of [{ destPrefix: "prod/" }, { prefix: "ap/" }]) {
      const steps = mirror(source, target, { ...options, ...change });
      await assertRejects(() => steps.next(), KvorumError, "a prefix has changed");
    }
    const elsewhere = mirror(namespaced(source, "other/"), target, options);
    await assertRejects(() => elsewhere.next(), KvorumError, "a prefix has changed");
    assertEquals(await contents(target), before);
  }));

Deno.test("mirror() of all keys keeps its target if the source restarts empty", () =>
  withTwo((source, target) =>
    withTwo(async (emptied) => {
      const options = { all: true, progressKey: "at" };
      await mirrorUntil(source, target, (await source.put("a", "")).revision, options);
      await mirrorUntil(source, target, (await source.put("z", "")).revision, options);
      for (const given of [options, { all: true }]) {
        const steps = mirror(emptied, target, given);
        await assertRejects(() => steps.next(), KvorumError, "progressKey");
      }
      assertEquals(Object.keys(await contents(target)), ["a", "at", "at.source", "z"]);
      const { revision } = await source.put("at", "");
      const copy = () => mirrorUntil(source, target, revision, options);
      await assertRejects(copy, KvorumError, "would replace the progressKey");
    })
  ));

Deno.test("mirror() deletes what an interrupted first run has copied, if the source has", () =>
  withTwo(async (source, target) => {
    const options = { prefix: "k", progressKey: "at" };
    for (const key of ["k1", "k2"]) await source.put(key, "x".repeat(500_000));
    const resume = intercept(target, async (method, _request, send) => {
      const isLate = method.retry !== "always" && await target.get("k1") !== null;
      if (isLate) throw new KvorumError("UNAVAILABLE", "no connection");
      return await send();
    });
    await assertRejects(() => mirror(source, target, options).next(), KvorumError, "no connection");
    resume();
    await mirrorUntil(source, target, (await source.delete("k1")).revision, options);
    assertEquals(Object.keys(await contents(target, "k")), ["2"]);
  }));

Deno.test("mirror() keeps the keys that the source lacks at a revision stored without its identity", () =>
  withTwo(async (source, target) => {
    for (const key of ["k1", "k2"]) await source.put(key, "");
    await target.txn().do(op.put("k0", "last copy"), op.put("at", "2")).commit();
    const steps = mirror(source, target, { prefix: "k", progressKey: "at", all: true });
    await assertRejects(() => steps.next(), KvorumError, "a new progressKey");
    assertEquals(await contents(target), { at: "2", k0: "last copy" });
  }));

Deno.test("mirror() deletes nothing after a compaction, unless its progress identifies a storage", () =>
  withTwo(async (source, target) => {
    for (const key of ["k1", "k2", "k3"]) await source.put(key, "");
    await source.compact(4);
    const { clusterId } = await status(source);
    // The previous release stored no identity, and etcd's is only its cluster's ID.
    for (const identity of [[], [op.put("at.source", `${clusterId}`)]]) {
      await target.txn().do(op.put("k0", "last copy"), op.put("at", "2"), ...identity).commit();
      const steps = mirror(source, target, { prefix: "k", progressKey: "at", all: true });
      await assertRejects(() => steps.next(), KvorumError, "a new progressKey");
    }
    assertEquals(await contents(target, "k"), { 0: "last copy" });
  }));

Deno.test("mirror() resumes from its progress key, and compares again after a compaction", () =>
  withTwo(async (source, target) => {
    const options = { prefix: "k", progressKey: "progress" };
    await source.put("k1", "1");
    await mirrorUntil(source, target, 2, options);
    await source.put("k2", "2");
    await source.delete("k1");
    const resumed = await mirrorUntil(source, target, 4, options);
    assertEquals(resumed.map(({ type, revision }) => [type, revision]), [
      ["change", 3],
      ["change", 4],
    ]);
    assertEquals((await target.get("progress"))?.text(), "4");
    for (let i = 3; i < 9; i++) await source.put(`k${i}`, `${i}`);
    await source.delete("k2");
    const { revision } = await source.delete("k3");
    await source.compact(revision);
    const again = await mirrorUntil(source, target, revision, options);
    assertEquals(again.map(({ type }) => type), ["base"]);
    assertEquals(await contents(target, "k"), await contents(source, "k"));
  }));

Deno.test("mirror() ends with its signal while nothing changes", () =>
  withTwo(async (source, target) => {
    const ending = new AbortController();
    const progress = mirror(source, target, { all: true, signal: ending.signal });
    assertEquals((await progress.next()).value?.type, "base");
    const next = progress.next();
    await source.get("anything");
    ending.abort("aborted");
    assertEquals(await next.catch((reason) => reason), "aborted");
  }));

Deno.test("mirror() compares again if the stored progress is invalid or ahead of the source", () =>
  withTwo(async (source, target) => {
    await source.put("k", "1");
    const options = { prefix: "k", progressKey: "progress" };
    for (const progress of ["1000", "not a number", "-1"]) {
      await target.put("progress", progress);
      const [{ type }] = await mirrorUntil(source, target, 2, options);
      assertEquals(type, "base");
      assertEquals(await contents(target, "k"), { "": "1" });
      assertEquals((await target.get("progress"))?.text(), "2");
    }
  }));

Deno.test("mirror() restarts a comparison whose revision is compacted", () =>
  withTwo(async (source, target) => {
    const keys = Array.from({ length: 1_100 }, (_, i) => `k${i}`);
    await Promise.all(keys.map((key) => source.put(key, "")));
    let read = 0;
    const { entries } = source;
    source.entries = async function* (...args) {
      for await (const kv of entries.apply(source, args)) {
        yield kv;
        if (++read !== 500) continue;
        const { revision } = await source.delete(keys[0]);
        await source.compact(revision);
      }
    };
    const [{ type }] = await mirrorUntil(source, target, 1_102);
    // One page of a thousand, and then all remaining keys.
    assertEquals([type, read], ["base", 2_099]);
    assertEquals(await contents(target), await contents(source));
  }));

Deno.test("mirror() splits a large revision into transactions within the server's limits", () =>
  withTwo(async (source, target) => {
    const keys = Array.from({ length: 512 }, (_, i) => `k${i}`);
    await Promise.all(keys.map((key) => source.put(key, "x".repeat(5_000))));
    const within = mirror(source, target, { progressKey: "k/at", prefix: "k" });
    await assertRejects(() => within.next(), TypeError);
    const good = mirror(source, target, { prefix: "k", destPrefix: "m", progressKey: "at" });
    const base = (await good.next()).value;
    assertEquals(base?.puts, 512);
    const { revision } = await source.delete({ prefix: "k" });
    const change = (await good.next()).value;
    assertEquals(change?.deletes, 512);
    await good.return();
    assertEquals(await contents(target, "m"), {});
    assertEquals((await target.get("at"))?.text(), `${revision}`);
  }));

Deno.test("mirror() stores its progress only once the target has all the data", () =>
  withTwo(async (source, target) => {
    for (const key of ["k1", "k2", "k3"]) await source.put(key, "x".repeat(500_000));
    const countsAtProgress = new Set();
    intercept(target, async (method, _request, send) => {
      const response = await send();
      if (method.retry !== "always" && await target.get("at") !== null) {
        countsAtProgress.add((await target.range({ prefix: "k" }, { countOnly: true })).count);
      }
      return response;
    });
    await mirrorUntil(source, target, 4, { prefix: "k", progressKey: "at" });
    assertEquals([...countsAtProgress], [3]);
  }));

Deno.test("mirror() splits large values into transactions within the server's limits", () =>
  withTwo(async (source, target) => {
    for (const key of ["a", "b", "c", "d"]) await source.put(key, key.repeat(500_000));
    const [base] = await mirrorUntil(source, target, 5);
    assertEquals(base.puts, 4);
    assertEquals(await contents(target), await contents(source));
  }));

Deno.test("mirror() makes any target equal to the source", () =>
  fc.assert(
    fc.property(
      fc.dictionary(fc.string({ maxLength: 2 }), fc.string({ maxLength: 2 })),
      fc.dictionary(fc.string({ maxLength: 2 }), fc.string({ maxLength: 2 })),
      (ours, theirs) =>
        withTwo(async (source, target) => {
          for (const [key, value] of Object.entries(ours)) await source.put(`s/${key}`, value);
          for (const [key, value] of Object.entries(theirs)) await target.put(`t/${key}`, value);
          await mirrorUntil(source, target, 1, {
            prefix: "s/",
            destPrefix: "t/",
            all: true,
            progressKey: "at",
          });
          assertEquals(await contents(target, "t/"), await contents(source, "s/"));
        }),
    ),
    { numRuns: sized(10, 30) },
  ));
