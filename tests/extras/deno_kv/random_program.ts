/** A seeded program for Deno KV's API, which records what it observes. It runs on every runtime. */
// deno-lint-ignore-file no-explicit-any -- it also passes invalid arguments
import { SeededPrng } from "../../../src/base/prng.ts";
import { describe, one, randomPart, randomValue, some } from "./random_values.ts";

type Untyped = any;

/** Returns one line for each step. Versionstamps are numbered in order of their appearance. */
export async function runProgram(
  kv: Untyped,
  KvU64: Untyped,
  seed: number,
  steps: number,
): Promise<string[]> {
  const prng = new SeededPrng(seed);
  const stamps: string[] = [];
  const stampOf = (stamp: string | null) => {
    if (stamp !== null && !stamps.includes(stamp)) {
      if (!/^[\da-f]{20}$/.test(stamp) || stamp <= (stamps.at(-1) ?? "")) throw new Error(stamp);
      stamps.push(stamp);
    }
    return stamps.indexOf(stamp!);
  };
  const parts = [randomPart(prng), randomPart(prng), randomPart(prng), "a", 1];
  const key = (): any => {
    if (prng.chance(0.02)) return one(prng, [[], [null], "a", ["x".repeat(2_047)], [Symbol()]]);
    return [one(prng, parts), ...some(prng, 2, () => one(prng, parts))];
  };
  const value = () =>
    prng.chance(0.2)
      ? new KvU64(one(prng, [0n, 5n, 2n ** 64n - 1n]))
      : prng.chance(0.03)
      ? one<unknown>(prng, [() => {}, "x".repeat(65_536)])
      : randomValue(prng);
  // Stamped keys are kept apart, since their text differs between stores.
  const STAMPED = "stamped";
  const entryOf = ({ key, value, versionstamp }: any) =>
    `${describe(key[0] === STAMPED ? [stampOf(key[1])] : key)} ${describe(value)} ${
      stampOf(versionstamp)
    }`;
  const resultOf = ({ ok, versionstamp }: any) => ok ? stampOf(versionstamp) : "check failed";
  const expiry = () =>
    prng.chance(0.2) ? { expireIn: one(prng, [3_600_000, 3_600_000, -1, 0.5]) } : {};

  const list = async () => {
    const prefix = key();
    const below = () => Array.isArray(prefix) ? [...prefix, one(prng, parts)] : prefix;
    const selector = one(prng, [
      () => ({ prefix }),
      () => ({ prefix: prefix.slice(0, 1) }),
      () => ({ prefix: [] }),
      () => ({ prefix, start: below() }),
      () => ({ prefix, end: one(prng, [below, key])() }),
      () => ({ start: prefix, end: key() }),
      () => ({ start: prefix }),
    ])();
    const options = {
      limit: one(prng, [undefined, undefined, 1, 2, 5, 0]),
      batchSize: one(prng, [undefined, undefined, 1, 2, 3, 1_001]),
      reverse: prng.chance(0.4),
    };
    const seen = [];
    for (let cursor, page = 0; page < 3 && cursor !== ""; page++) {
      const entries = kv.list(selector, { ...options, cursor });
      let isStamped = false;
      for await (const entry of entries) {
        seen.push(entryOf(entry));
        isStamped = entry.key[0] === STAMPED;
      }
      cursor = entries.cursor;
      seen.push(isStamped ? "a cursor" : cursor);
    }
    return seen;
  };
  const atomic = async () => {
    const operation = kv.atomic();
    for (const checked of some(prng, 2, key)) {
      const versionstamp = one(prng, [null, stamps.at(-1) ?? null]);
      operation.check(prng.chance(0.7) ? await kv.get(checked) : { key: checked, versionstamp });
    }
    some(prng, 3, () =>
      one(prng, [
        () => operation.set(key(), value(), expiry()),
        () => operation.delete(key()),
        () => operation.set([STAMPED, kv.commitVersionstamp()], 1),
      ])());
    return resultOf(await operation.commit());
  };
  const compute = async () => {
    const operation = kv.atomic()[one(prng, ["sum", "min", "max"])](
      key(),
      one(prng, [1n, 9n, -1n]),
    );
    return resultOf(await operation.commit());
  };
  const watch = async () => {
    const keys = [key(), key()];
    const reader = kv.watch(keys).getReader();
    try {
      const before = (await reader.read()).value.map(entryOf);
      resultOf(await kv.set(keys[1], "watched"));
      return [before, (await reader.read()).value.map(entryOf)];
    } finally {
      await reader.cancel();
    }
  };
  const set = async () => resultOf(await kv.set(key(), value(), expiry()));
  const get = async () => entryOf(await kv.get(key()));
  const getMany = async () => (await kv.getMany(some(prng, 11, key))).map(entryOf);
  const remove = () => kv.delete(key());
  const actions = [set, set, set, get, getMany, remove, list, list, atomic, atomic, compute, watch];

  const lines = [];
  while (lines.length < steps) {
    const action = one(prng, actions);
    const outcome = await action().then(String, (error: Error) => `throws ${error.name}`);
    lines.push(`${actions.indexOf(action)}: ${outcome}`);
  }
  return lines;
}
