import { equalBytes } from "../../../src/base/bytes.ts";
import type { Prng } from "../../../src/base/prng.ts";
import { FileMedium } from "../../../src/storage/file_log/file_medium.ts";
import { StorageError } from "../../../src/storage/errors.ts";
import { cutLog } from "../../../src/storage/frame_log/cut_log.ts";
import { frameBytes } from "../../../src/storage/frame_log/frame.ts";
import { readStoredLog } from "../../../src/storage/frame_log/stored_log.ts";
import type { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { MemoryMount } from "../../../src/storage/memory/memory_mount.ts";
import { matchesExpected } from "../model/responses.ts";

/**
 * Truncates a copy of the log as an operator would. Checks that earlier entries survive, later ones
 * are gone, and the log accepts appends.
 * @returns The violation, or null.
 */
export async function faultOfCut(original: MemoryDisk, prng: Prng): Promise<string | null> {
  const disk = original.clone();
  const medium = new FileMedium(new MemoryMount(disk));
  await medium.lock();
  const stored = await readStoredLog(medium);
  const { manifest, log: { entries, hardState } } = stored;
  const firstIndex = Math.max(manifest?.index ?? 0, (entries[0]?.index ?? 1) - 1) + 1;
  const lastIndex = entries.at(-1)?.index ?? 0;
  if (lastIndex < firstIndex) return null;
  const cutIndex = prng.between(firstIndex, lastIndex + 2);
  await cutLog(medium, stored, cutIndex);
  await medium.close();
  const store = memoryLogStore(disk);
  const recovered = await store.open();
  await store.append({ hardState: null, entries: [{ ...entries[0], index: cutIndex }] });
  await store.close();
  const kept = entries.filter(({ index }) => index < cutIndex);
  const isKept = kept.length === recovered.entries.length &&
    kept.every(({ term, data }, i) =>
      recovered.entries[i].term === term && equalBytes(recovered.entries[i].data, data)
    );
  const { term, vote, commit } = recovered.hardState;
  const isSame = term === hardState.term && vote === hardState.vote &&
    commit === Math.min(hardState.commit, cutIndex - 1);
  return isKept && isSame ? null : `cut at ${cutIndex} has ${recovered.entries.length} entries, ` +
    `term ${term}, vote ${vote} and commit ${commit}`;
}

/**
 * Flips a bit in a copy of the log. Checks that recovery either fails or loses nothing.
 * @returns The violation, or null.
 */
export async function faultOfBitFlip(original: MemoryDisk, prng: Prng): Promise<string | null> {
  const medium = new FileMedium(new MemoryMount(original.clone()));
  await medium.lock();
  const { frames, manifest, log: { entries, hardState } } = await readStoredLog(medium);
  await medium.close();
  const disk = original.clone();
  const names = disk.fileNames().filter((name) => name.startsWith("log-"));
  const name = names[prng.between(0, names.length)];
  let isTried = false;
  disk.corrupt(name, (bytes) => {
    let end = bytes.length;
    while (end > 0 && bytes[end - 1] === 0) end--;
    // Corruption in the last record is indistinguishable from a torn write.
    if (name === names.at(-1)) end -= frameBytes(frames.at(-1)?.payload.length ?? 0);
    isTried = end > 0;
    if (isTried) bytes[prng.between(0, end)] ^= 1 << prng.between(0, 8);
    return bytes;
  });
  if (!isTried) return null;
  const store = memoryLogStore(disk);
  try {
    const recovered = await store.open();
    await store.close();
    // Recovery may drop a corrupt file whose entries the snapshot covers.
    const needed = (log: typeof entries) =>
      log.filter(({ index }) => index > (manifest?.index ?? 0)).map(({ index, term }) =>
        `${index}@${term}`
      ).join();
    const isSame = matchesExpected(recovered.hardState, hardState) &&
      needed(recovered.entries) === needed(entries);
    return isSame ? null : `opens with ${recovered.entries.length} entries after a bit has flipped`;
  } catch (error) {
    if (error instanceof StorageError) return null;
    throw error;
  }
}
