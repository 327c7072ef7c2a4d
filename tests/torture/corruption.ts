import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import fs from "node:fs";
import { fileURLToPath } from "node:url";
import { SeededPrng } from "../../src/base/prng.ts";
import { bytesOf, entriesOf } from "../../src/storage/conformance/fixtures.ts";
import { openDenoKvLogStore } from "../../src/storage/deno_kv/deno_kv_log_store.ts";
import { StorageCorruptedError, StorageVersionError } from "../../src/storage/errors.ts";
import { fileLogStore } from "../../src/storage/file/file_log_store.ts";
import { writeAndKill } from "../storage/kill_writers.ts";

const WRITER = fileURLToPath(new URL("../storage/endless_writer.ts", import.meta.url));

/** File faults by name. `at` is an offset inside the written bytes. */
export const FAULTS = {
  "flipped bit": (path, at) => edit(path, (bytes) => bytes[at] ^= 1 << at % 8),
  "zeroed page": (path, at) => edit(path, (bytes) => bytes.fill(0, at & ~4095, (at | 4095) + 1)),
  "zeroed tail": (path, at) => edit(path, (bytes) => bytes.fill(0, at)),
  "truncated": (path, at) => Deno.truncateSync(path, at),
  "emptied": (path) => Deno.truncateSync(path, 0),
  "deleted": (path) => Deno.removeSync(path),
} satisfies Record<string, (path: string, at: number) => void>;

function edit(path: string, change: (bytes: Uint8Array) => void): void {
  const bytes = Deno.readFileSync(path);
  change(bytes);
  Deno.writeFileSync(path, bytes);
}

/**
 * Kills a writing process, then applies every fault to every file that it left, one at a time. The
 * store must have every acknowledged entry, or refuse to open, also on a second attempt.
 */
export async function corrupt(storage: string, seed: number): Promise<Record<string, number>> {
  const prng = new SeededPrng(seed);
  const root = Deno.makeTempDirSync({ prefix: "kvorum-corruption-" });
  const [original, copy] = [`${root}/original`, `${root}/copy`];
  const outcomes = { intact: 0, refused: 0 };
  try {
    Deno.mkdirSync(original, { mode: 0o700 });
    const args = storage === "file" ? ["file", original] : ["deno_kv", `${original}/replica.kv`];
    const writer = [Deno.execPath(), "run", "-A", "--unstable-kv", WRITER, ...args];
    const { last } = await writeAndKill(writer, prng.between(60, 250), () => Promise.resolve());
    for (const { name } of Deno.readDirSync(original)) {
      const written = Deno.readFileSync(`${original}/${name}`).findLastIndex((byte) => byte !== 0);
      if (written === -1) continue;
      for (const [fault, apply] of Object.entries(FAULTS)) {
        fs.rmSync(copy, { recursive: true, force: true });
        fs.cpSync(original, copy, { recursive: true });
        const at = prng.between(0, written + 1);
        apply(`${copy}/${name}`, at);
        const label = `seed ${seed}, ${name}: ${fault} at ${at}`;
        const outcome = await check(storage, copy, last, label);
        if (outcome === "refused") assertEquals(await check(storage, copy, last, label), outcome);
        outcomes[outcome]++;
      }
    }
    assertEquals(await check(storage, original, last, "no fault"), "intact");
    return outcomes;
  } finally {
    Deno.removeSync(root, { recursive: true });
  }
}

async function check(storage: string, directory: string, acknowledged: number, label: string) {
  let store;
  try {
    store = storage === "file"
      ? fileLogStore(directory, { segmentBytes: 32 * 1024 })
      : await openDenoKvLogStore(`${directory}/replica.kv`);
    const { entries, snapshot } = await store.open();
    for (const { id } of snapshot?.manifest.segments ?? []) {
      assertEquals(
        await snapshot!.readSegment(id),
        bytesOf(150_000, snapshot!.manifest.index),
        label,
      );
    }
    const last = entries.at(-1)?.index ?? 0;
    assert(last >= acknowledged, `${label}: acknowledged ${acknowledged}, found ${last}`);
    assert(entries[0].index <= (snapshot?.manifest.index ?? 0) + 1, `${label}: gap`);
    assertEquals(entries, entriesOf(entries[0].index, entries.length, 1, 700), label);
    return "intact";
  } catch (error) {
    if (!(error instanceof StorageCorruptedError || error instanceof StorageVersionError)) {
      throw new Error(label, { cause: error });
    }
    assertStringIncludes(error.message, directory, label);
    assertStringIncludes(error.message, "this member", label);
    return "refused";
  } finally {
    await store?.close();
  }
}
