/**
 * A workload for a Deno KV database whose results must match on Deno and Node, locally and on
 * Kvorum. Plain JavaScript, because Node runs it directly.
 */

/** Renders values as text so that they can be compared across processes. */
function show(value) {
  if (typeof value === "bigint") return `${value}n`;
  if (value instanceof Uint8Array) return `bytes ${[...value]}`;
  if (value instanceof Date) return `date ${value.toISOString()}`;
  if (value instanceof Map) return ["map", ...[...value].map(show)];
  if (Array.isArray(value)) return value.map(show);
  if (typeof value !== "object" || value === null) return String(value);
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, show(inner)]));
}

/** Whether the call failed. Error messages differ between implementations. */
const refused = (call) => call().then(() => false, () => true);

async function listed(kv, selector, options) {
  const found = [];
  for await (const { key, value } of kv.list(selector, options)) found.push([key, value]);
  return found;
}

/**
 * Runs the workload on an empty database and returns its results.
 *
 * @param {Deno.Kv} kv
 * @param {(value: bigint) => Deno.KvU64} u64
 * @returns {Promise<unknown[]>}
 */
export async function useDatabase(kv, u64) {
  const results = [];
  const values = [
    "text",
    1,
    -0.5,
    7n,
    null,
    undefined,
    true,
    new Uint8Array([0, 255]),
    new Date(0),
    { deep: [new Map([["a", 1]])] },
  ];
  for (const [i, value] of values.entries()) await kv.set(["value", i], value);
  for (const i of values.keys()) results.push((await kv.get(["value", i])).value);
  // No key is a prefix of another: Node's client would list such a key with its children, and
  // Deno's would not.
  const keys = [
    ["z"],
    ["a", 1],
    ["a", -1],
    ["a", 2n],
    ["a", true],
    ["a", "b\0"],
    [new Uint8Array([1])],
  ];
  for (const key of keys) await kv.set(key, 0);
  results.push(
    await listed(kv, { prefix: [] }),
    await listed(kv, { prefix: ["a"] }, { reverse: true }),
  );
  results.push(await listed(kv, { start: ["a", 1], end: ["a", true] }, { limit: 1 }));
  results.push(
    (await kv.getMany([["z"], ["none"]])).map(({ versionstamp }) => versionstamp !== null),
  );
  const first = await kv.atomic().check({ key: ["n"], versionstamp: null }).set(["n"], 1).commit();
  const again = await kv.atomic().check({ key: ["n"], versionstamp: null }).set(["n"], 2).commit();
  const third = await kv.atomic().check({ key: ["n"], versionstamp: first.versionstamp })
    .delete(["n"]).commit();
  results.push(first.ok, again.ok, third.ok, third.versionstamp > first.versionstamp);
  await kv.atomic().sum(["u"], 5n).max(["u"], 4n).min(["u"], 3n).commit();
  await kv.atomic().sum(["u"], 2n ** 64n - 1n).commit();
  results.push((await kv.get(["u"])).value.value);
  results.push(await refused(() => kv.atomic().sum(["z"], 1n).commit()));
  results.push(
    await refused(() => kv.set([], 1)),
    await refused(() => kv.set(["x"], "x".repeat(70_000))),
  );
  await kv.set(["counter"], u64(2n));
  results.push((await kv.get(["counter"])).value.value);
  await kv.set(["gone"], 1, { expireIn: 60_000 });
  const watch = kv.watch([["n"], ["gone"]])[Symbol.asyncIterator]();
  results.push((await watch.next()).value.map(({ value }) => value));
  await kv.set(["n"], "changed");
  results.push((await watch.next()).value.map(({ value }) => value));
  await watch.return();
  return results.map(show);
}
