/**
 * Snapshots in the shared database: immutable objects, and one pointer that changes conditionally.
 *
 * Safety: any instance may write or clean up, and may pause anywhere. An object's name starts with the
 * generation that it was written for, and a snapshot reuses only objects of its direct predecessor. So
 * once generation G is published, no later snapshot can use an object of generation G or earlier that G
 * does not list. Deleting those is safe however late it happens.
 */
import type { ByteReader } from "../../../base/byte_reader.ts";
import type { ByteWriter } from "../../../base/byte_writer.ts";
import { messageOf } from "../../../base/error_message.ts";
import type { ClusterId } from "../../../base/ids.ts";
import type { Prng } from "../../../base/prng.ts";
import type { MachineSnapshot } from "../../../core/state_machine/machine_snapshot.ts";
import type { SnapshotSegment } from "../../../core/mvcc/snapshot.ts";
import type { SharedDatabase, SnapshotPointer } from "../database.ts";
import { readSigned, readText, seal, unseal, writeSigned, writeText } from "../entry.ts";
import { StoreDataError } from "../errors.ts";

/** Objects that are read at once. Each has up to about 1 MiB. */
const DOWNLOADS_MAX = 16;
/** Objects that are written at once. Few, so that requests do not queue behind them. */
const UPLOADS_MAX = 2;

/**
 * The names of a restore's mark, a header, a manifest and a segment. Safety: a bucket may list a user's
 * files among the objects, and those must not be deleted.
 */
const OWN_OBJECT = /^\d+\/(restoring|(header|manifest)-[0-9a-f]{1,16}|\d+\.\d+-\d+-[0-9a-f]{16})$/;

/** Where a snapshot stands in the log. See `LogState` for the fields. */
export interface Position {
  readonly clusterId: ClusterId;
  readonly index: number;
  readonly entryId: string;
  readonly offsetMs: number;
  readonly weight: number;
  /** See `IdentityTable.evictedThroughMs`. Releases up to 0.4.0 neither write nor read it. */
  readonly evictedThroughMs?: number;
  /** Present once the log has had an ordered entry. */
  readonly recentIds?: RecentIds;
}

/** The content of a `ConflictWindow`. */
export interface RecentIds {
  readonly horizon: number;
  /** Each id with the index of its entry, oldest first. */
  readonly ids: readonly (readonly [bigint, number])[];
}

/** The whole state at one index of the log. */
export interface Snapshot extends Position, MachineSnapshot {}

interface Manifest extends Position {
  /** The object of the machine's header, then those of its segments. */
  readonly objects: readonly string[];
}

/** Loads the current snapshot, or returns null if the store does not exist. */
export async function loadSnapshot(database: SharedDatabase): Promise<Snapshot | null> {
  for (let pointer = await database.readSnapshot(); pointer !== null;) {
    const snapshot = await download(database, pointer);
    if (snapshot !== null) return snapshot;
    // Newer snapshots may have replaced this one during the download.
    const { generation } = pointer;
    pointer = await database.readSnapshot();
    if (pointer?.generation === generation) throw incomplete(generation);
  }
  return null;
}

/** Publishes a new store's first snapshot. Returns false if the store exists. */
export async function createSnapshot(
  database: SharedDatabase,
  snapshot: Snapshot,
  prng: Prng,
): Promise<boolean> {
  return await publish(database, snapshot, 1, [], prng) !== null;
}

/**
 * Publishes a snapshot, then trims the log and deletes unused objects. The previous snapshot and the
 * entries after it stay, for instances that are starting or slightly behind.
 *
 * @param beforePublish Runs after the uploads. If it rejects, the snapshot is not published.
 * @returns false if another instance published a snapshot first.
 */
export async function saveSnapshot(
  database: SharedDatabase,
  snapshot: Snapshot,
  prng: Prng,
  beforePublish: () => Promise<void>,
): Promise<boolean> {
  const previous = await database.readSnapshot();
  if (previous === null || previous.index >= snapshot.index) return false;
  const manifest = await readManifest(database, previous);
  if (manifest?.clusterId !== snapshot.clusterId) return false;
  const generation = previous.generation + 1;
  const used = await publish(database, snapshot, generation, manifest.objects, prng, beforePublish);
  if (used === null) return false;
  await database.trim(previous.index);
  const kept = new Set([...used, ...manifest.objects, previous.manifest]);
  const unused = (await database.listObjects())
    .filter((name) => OWN_OBJECT.test(name) && parseInt(name) <= generation && !kept.has(name));
  await database.deleteObjects(unused);
  return true;
}

/**
 * Publishes the checkpoint of a paged store, possibly at the index of the previous one. It then trims the
 * log and deletes all other objects: no other instance needs them, and their pages are about to be reused.
 *
 * @param onPublished Called as soon as the checkpoint is durable.
 * @throws {StoreDataError} if the database no longer holds this store
 */
export async function saveCheckpoint(
  database: SharedDatabase,
  checkpoint: Snapshot,
  prng: Prng,
  onPublished: () => void,
): Promise<void> {
  const previous = await database.readSnapshot();
  const manifest = previous && await readManifest(database, previous);
  const isOwn = manifest?.clusterId === checkpoint.clusterId && manifest.index <= checkpoint.index;
  const used = isOwn
    ? await publish(database, checkpoint, previous!.generation + 1, [], prng)
    : null;
  if (used === null) {
    throw new StoreDataError("Cannot save a checkpoint: the store was deleted or replaced");
  }
  onPublished();
  await database.trim(checkpoint.index);
  await database.deleteObjects((await database.listObjects()).filter((it) => !used.includes(it)));
}

/** Returns the snapshot's objects, or null if its generation is taken. */
async function publish(
  database: SharedDatabase,
  { header, segments, ...position }: Snapshot,
  generation: number,
  reusable: readonly string[],
  prng: Prng,
  beforePublish?: () => Promise<void>,
): Promise<string[] | null> {
  const nonce = prng.id().toString(16);
  const stored = new Map(reusable.map((name) => [idOf(name), name]));
  const parts = [{ id: `header-${nonce}`, bytes: header }, ...segments];
  const objects = parts.map(({ id }) => stored.get(id) ?? `${generation}/${id}`);
  const manifest = { id: `manifest-${nonce}`, bytes: encodeManifest({ ...position, objects }) };
  const missing = [manifest, ...parts.filter(({ id }) => !stored.has(id))];
  for (const group of groupsOf(missing, UPLOADS_MAX)) {
    await Promise.all(
      group.map(({ id, bytes }) => database.putObject(`${generation}/${id}`, bytes)),
    );
  }
  await beforePublish?.();
  const pointer = { generation, index: position.index, manifest: `${generation}/${manifest.id}` };
  // A resent commit reports a conflict with its own first attempt.
  const isPublished = await database.publishSnapshot(pointer) ||
    (await database.readSnapshot())?.manifest === pointer.manifest;
  return isPublished ? [pointer.manifest, ...objects] : null;
}

async function download(
  database: SharedDatabase,
  pointer: SnapshotPointer,
): Promise<Snapshot | null> {
  const manifest = await readManifest(database, pointer);
  if (manifest === null) return null;
  const { objects, ...position } = manifest;
  const parts: SnapshotSegment[] = [];
  for (const names of groupsOf(objects, DOWNLOADS_MAX)) {
    for (const [at, bytes] of (await database.getObjects(names)).entries()) {
      if (bytes === null) return null;
      parts.push({ id: idOf(names[at]), byteLength: bytes.length, bytes });
    }
  }
  return { ...position, header: parts[0].bytes, segments: parts.slice(1) };
}

async function readManifest(
  database: SharedDatabase,
  pointer: SnapshotPointer,
): Promise<Manifest | null> {
  const [bytes] = await database.getObjects([pointer.manifest]);
  if (bytes === null) return null;
  try {
    const reader = unseal(bytes);
    return {
      clusterId: reader.uint64(),
      index: reader.varint(),
      entryId: readText(reader),
      offsetMs: readSigned(reader),
      weight: reader.varint(),
      objects: Array.from({ length: reader.varint() }, () => readText(reader)),
      ...(reader.remaining > 0 && { evictedThroughMs: readClockReading(reader) }),
      ...(reader.remaining > 0 && { recentIds: readRecentIds(reader) }),
    };
  } catch (cause) {
    throw new StoreDataError(`Cannot read the snapshot manifest: ${messageOf(cause)}`, { cause });
  }
}

function encodeManifest(manifest: Manifest): Uint8Array {
  return seal((writer) => {
    writer.uint64(manifest.clusterId);
    writer.varint(manifest.index);
    writeText(writer, manifest.entryId);
    writeSigned(writer, manifest.offsetMs);
    writer.varint(manifest.weight);
    writer.varint(manifest.objects.length);
    for (const name of manifest.objects) writeText(writer, name);
    const { evictedThroughMs, recentIds } = manifest;
    if (evictedThroughMs === undefined) return;
    writer.varint(Math.max(0, evictedThroughMs + 1));
    if (recentIds !== undefined) writeRecentIds(writer, recentIds);
  });
}

function writeRecentIds(writer: ByteWriter, { horizon, ids }: RecentIds): void {
  writer.varint(horizon);
  writer.varint(ids.length);
  for (const [id, index] of ids) {
    writer.uint64(id);
    writer.varint(index);
  }
}

function readRecentIds(reader: ByteReader): RecentIds {
  return {
    horizon: reader.varint(),
    ids: Array.from({ length: reader.varint() }, () => [reader.uint64(), reader.varint()]),
  };
}

/** Reads a lease clock reading plus one, where zero means never. */
function readClockReading(reader: ByteReader): number {
  const stored = reader.varint();
  return stored === 0 ? -Infinity : stored - 1;
}

function idOf(name: string): string {
  return name.slice(name.indexOf("/") + 1);
}

function incomplete(generation: number): StoreDataError {
  return new StoreDataError(
    `Cannot load snapshot ${generation}: some of its data is missing from the database. ` +
      "Restore a backup under a new store name",
  );
}

function* groupsOf<T>(items: readonly T[], size: number): Generator<T[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size);
}
