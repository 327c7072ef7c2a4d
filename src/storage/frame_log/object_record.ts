import { ByteReader, MalformedBytesError } from "../../base/byte_reader.ts";
import { ByteWriter } from "../../base/byte_writer.ts";
import { crc32 } from "../../base/crc32.ts";
import type { MemberId } from "../../base/ids.ts";
import { encodeUtf8 } from "../../base/utf8.ts";
import type { Configuration } from "../../core/raft/configuration.ts";
import type { SnapshotManifest } from "../../core/raft/snapshot.ts";
import { StorageCorruptedError, StorageVersionError } from "../errors.ts";
import { beginFrame, type Checksum, endFrame, frameBytes, readFrame } from "./frame.ts";

/** The format version of the frame log and its objects. */
export const FORMAT_VERSION = 1;
/** The name of the object that holds the member's identity and incarnation. */
export const META = "meta";
/** The name of the object that describes the newest snapshot. */
export const MANIFEST = "manifest";

const SEGMENT_PREFIX = "segment-";

/** The name of the object that holds a segment. */
export function segmentName(id: string): string {
  return SEGMENT_PREFIX + id;
}

/** Whether an object of this name holds a segment. */
export function isSegmentName(name: string): boolean {
  return name.startsWith(SEGMENT_PREFIX);
}

/** The contents of the `meta` object. */
export interface Meta {
  readonly incarnation: number;
  readonly identity: Uint8Array | null;
}

/**
 * Encodes an object as one frame. The checksum of its name replaces that of a predecessor, so that
 * a misnamed object is detected.
 * @param writer Holds the result until its next use.
 */
export function encodeObject(
  name: string,
  writePayload: (writer: ByteWriter) => void,
  payloadCrc32: Checksum = crc32,
  writer: ByteWriter = new ByteWriter(),
): Uint8Array {
  beginFrame(writer);
  writePayload(writer);
  endFrame(writer, 0, crc32(encodeUtf8(name)), payloadCrc32);
  return writer.view();
}

/** The payload of an object, verified. */
export function decodeObject(
  name: string,
  bytes: Uint8Array,
  place: string,
  payloadCrc32: Checksum = crc32,
): Uint8Array {
  const frame = readFrame(bytes, 0, payloadCrc32);
  if (frame === null || frame.sequence !== 0 || frame.previous !== crc32(encodeUtf8(name))) {
    throw corruptionError(`${place}: checksum mismatch in "${name}"`);
  }
  return frame.payload;
}

/** The stored form of a segment: a zero byte, as a frame must not be empty, then the content. */
export function encodeSegment(
  name: string,
  content: Uint8Array,
  payloadCrc32: Checksum,
  writer: ByteWriter = new ByteWriter(frameBytes(content.length + 1)),
): Uint8Array {
  return encodeObject(
    name,
    (writer) => {
      writer.byte(0);
      writer.raw(content);
    },
    payloadCrc32,
    writer,
  );
}

/** Reads what {@linkcode encodeSegment} wrote. */
export function decodeSegment(
  name: string,
  bytes: Uint8Array,
  place: string,
  payloadCrc32: Checksum,
): Uint8Array {
  return decodeObject(name, bytes, place, payloadCrc32).subarray(1);
}

/** How the message of every `StorageCorruptedError` begins. */
export const CORRUPTED = "Corrupted data in";

const RECOVERY =
  ". To recover, stop this member and move its data away. With peers, it rejoins at its next " +
  "start; otherwise remove it from the cluster and add it again. If no other member has the " +
  "data, restore a backup, or keep the files: `kvorum data DIR` shows what can be saved";

/** The error for corrupted data at `what`, with the recovery steps. */
export function corruptionError(what: string, cause?: unknown): StorageCorruptedError {
  return new StorageCorruptedError(`${CORRUPTED} ${what}${RECOVERY}`, { cause });
}

/**
 * A {@linkcode corruptionError} for files that do not match, which a copy of a running member shows
 * too.
 */
export function mismatchError(what: string): StorageCorruptedError {
  return corruptionError(
    `${what}. Either data was lost on disk, or these files were copied while the member was running; ` +
      "if the original still exists, stop that member and copy them again",
  );
}

/** The message of a {@linkcode corruptionError} without its recovery steps. */
export function withoutRecoverySteps({ message }: StorageCorruptedError): string {
  return message.replace(RECOVERY, "");
}

/** The error for data of another version than `FORMAT_VERSION`. */
export function unknownVersion(place: string, version: number): StorageVersionError {
  return new StorageVersionError(
    `Cannot read ${place}: it has format ${version} and this release supports format ` +
      `${FORMAT_VERSION}. Run the release that wrote it. If no newer release has run here, the file ` +
      "is corrupted: replace this member or restore a backup",
  );
}

/**
 * The stored form of {@linkcode Meta}: varint version, varint incarnation, 1 byte, then the
 * identity.
 */
export function encodeMeta(meta: Meta): Uint8Array {
  return encodeObject(META, (writer) => {
    writer.varint(FORMAT_VERSION);
    writer.varint(meta.incarnation);
    writer.byte(meta.identity === null ? 0 : 1);
    if (meta.identity !== null) writer.bytes(meta.identity);
  });
}

/** Reads what {@linkcode encodeMeta} wrote. */
export function decodeMeta(bytes: Uint8Array, place: string): Meta {
  const reader = new ByteReader(decodeObject(META, bytes, place));
  const version = reader.varint();
  if (version !== FORMAT_VERSION) throw unknownVersion(place, version);
  const incarnation = reader.varint();
  return { incarnation, identity: reader.byte() === 0 ? null : reader.bytes().slice() };
}

/** The stored form of a manifest. */
export function encodeManifest(manifest: SnapshotManifest): Uint8Array {
  return encodeObject(MANIFEST, (writer) => {
    writer.varint(manifest.index);
    writer.varint(manifest.term);
    writeConfiguration(writer, manifest.configuration);
    writer.bytes(manifest.header);
    writer.varint(manifest.segments.length);
    for (const segment of manifest.segments) {
      writer.bytes(encodeUtf8(segment.id));
      writer.varint(segment.byteLength);
    }
  });
}

/** Reads what {@linkcode encodeManifest} wrote. */
export function decodeManifest(bytes: Uint8Array, place: string): SnapshotManifest {
  const reader = new ByteReader(decodeObject(MANIFEST, bytes, place));
  const index = reader.varint();
  const term = reader.varint();
  const configuration = readConfiguration(reader);
  const header = reader.bytes().slice();
  const text = new TextDecoder("utf-8", { fatal: true });
  const segments = Array.from({ length: countOf(reader) }, () => ({
    id: text.decode(reader.bytes()),
    byteLength: reader.varint(),
  }));
  return { index, term, configuration, header, segments };
}

function writeConfiguration(writer: ByteWriter, configuration: Configuration): void {
  const { voters, outgoing, learners, learnersNext } = configuration;
  for (const members of [voters, outgoing, learners, learnersNext]) {
    writer.varint(members.length);
    for (const member of members) writer.uint64(member);
  }
  writer.byte(configuration.autoLeave ? 1 : 0);
}

function readConfiguration(reader: ByteReader): Configuration {
  const members = (): MemberId[] => Array.from({ length: countOf(reader) }, () => reader.uint64());
  return {
    voters: members(),
    outgoing: members(),
    learners: members(),
    learnersNext: members(),
    autoLeave: reader.byte() !== 0,
  };
}

/** Reads an element count, which must not exceed the remaining bytes. */
function countOf(reader: ByteReader): number {
  const count = reader.varint();
  if (count > reader.remaining) {
    throw new MalformedBytesError(`Cannot read ${count} elements: ${reader.remaining} bytes left`);
  }
  return count;
}
