/** Compares a log with a bare loop, in rounds that alternate between the two. */
import { ByteWriter } from "../../src/base/byte_writer.ts";
import { crc32 } from "../../src/base/crc32.ts";
import { type Entry, EntryKind } from "../../src/core/raft/entry.ts";
import { writeBatchRecord } from "../../src/storage/frame_log/batch_record.ts";
import { beginFrame, endFrame } from "../../src/storage/frame_log/frame.ts";
import type { LogStore } from "../../src/storage/log_store.ts";
import { median } from "./median.ts";

const ROUNDS = 41;
const ROUND_MS = 60;

/** The size of a batch. */
export interface Shape {
  readonly name: string;
  readonly entryCount: number;
  readonly entryBytes: number;
}

/** Makes the next batch durable. */
export type Step = () => Promise<unknown>;

/** The batch sizes that are measured. */
export const SHAPES: readonly Shape[] = [
  { name: "1 x 300 B", entryCount: 1, entryBytes: 300 },
  { name: "1 x 4 KiB", entryCount: 1, entryBytes: 4096 },
  { name: "200 x 300 B", entryCount: 200, entryBytes: 300 },
];

function batchesOf(shape: Shape): () => Entry[] {
  const data = crypto.getRandomValues(new Uint8Array(shape.entryBytes));
  let index = 1;
  return () =>
    Array.from(
      { length: shape.entryCount },
      () => ({ term: 1, index: index++, kind: EntryKind.Command, data }),
    );
}

/** The frame that the journal writes for a batch. */
export function frameOf(shape: Shape): Uint8Array {
  const writer = new ByteWriter();
  beginFrame(writer);
  const hardState = { term: 1, vote: 1n, commit: 100_000 };
  writeBatchRecord(writer, { start: 1, hardState, first: 1, entries: batchesOf(shape)() });
  endFrame(writer, 100_000, 1, (bytes) => crc32(bytes));
  return writer.copy();
}

/** Opens the store. Each step appends a batch. */
export async function stepOfStore(store: LogStore, shape: Shape): Promise<Step> {
  await store.open();
  const batches = batchesOf(shape);
  return () => store.append({ hardState: null, entries: batches() });
}

async function batchesPerSecond(step: Step): Promise<number> {
  const begin = performance.now();
  let count = 0;
  while (performance.now() - begin < ROUND_MS) {
    await step();
    count++;
  }
  return count / ((performance.now() - begin) / 1000);
}

/** Returns a line with both median rates and the median ratio of adjacent rounds. */
export async function compare(
  name: string,
  shape: Shape,
  bare: Step,
  ours: Step,
): Promise<string> {
  const batches = batchesOf(shape);
  // The bare loop builds entries too, so that this cost does not count against the store.
  const bareToo = (): Promise<unknown> => (batches(), bare());
  await batchesPerSecond(bareToo);
  await batchesPerSecond(ours);
  const rates: Array<{ bare: number; ours: number }> = [];
  for (let round = 0; round < ROUNDS; round++) {
    rates.push({ bare: await batchesPerSecond(bareToo), ours: await batchesPerSecond(ours) });
  }
  const bareRate = median(rates.map((rate) => rate.bare));
  const ourRate = median(rates.map((rate) => rate.ours));
  const ratio = median(rates.map((rate) => rate.ours / rate.bare));
  return `${name.padEnd(10)} ${shape.name.padEnd(12)} ${bareRate.toFixed(0).padStart(6)} bare/s ` +
    `${ourRate.toFixed(0).padStart(6)} ours/s  ratio ${ratio.toFixed(2)}  ` +
    `${(ourRate * shape.entryCount).toFixed(0)} entries/s`;
}
