import { assertEquals, assertThrows } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { MalformedBytesError } from "../../../src/base/byte_reader.ts";
import { ByteWriter } from "../../../src/base/byte_writer.ts";
import type { EntryKind } from "../../../src/core/raft/entry.ts";
import { StorageCorruptedError, StorageVersionError } from "../../../src/storage/errors.ts";
import { readBatchRecord, writeBatchRecord } from "../../../src/storage/frame_log/batch_record.ts";
import {
  decodeManifest,
  decodeMeta,
  decodeObject,
  encodeManifest,
  encodeMeta,
  encodeObject,
  META,
} from "../../../src/storage/frame_log/object_record.ts";
import { bytesOf, manifestOf, segmentOf } from "../../../src/storage/conformance/fixtures.ts";

const members = fc.array(fc.bigInt({ min: 0n, max: 0xffff_ffff_ffff_ffffn }), { maxLength: 7 });

Deno.test("readBatchRecord() round-trips, and refuses missing or trailing bytes", async () => {
  const record = fc.record({
    start: fc.maxSafeNat(),
    hardState: fc.record({
      term: fc.maxSafeNat(),
      vote: fc.bigInt({ min: 0n, max: 0xffff_ffff_ffff_ffffn }),
      commit: fc.maxSafeNat(),
    }),
    first: fc.nat(),
    parts: fc.array(fc.tuple(fc.maxSafeNat(), fc.nat(2), fc.uint8Array({ maxLength: 40 }))),
  });
  await fc.assert(fc.property(record, fc.nat(), ({ start, hardState, first, parts }, cut) => {
    const entries = parts.map(([term, kind, data], i) => ({
      term,
      index: first + i,
      kind: kind as EntryKind,
      data,
    }));
    const writer = new ByteWriter();
    writeBatchRecord(writer, { start, hardState, first, entries });
    const bytes = writer.copy();
    assertEquals(readBatchRecord(bytes), { start, hardState, first, entries });
    const shorter = bytes.subarray(0, cut % bytes.length);
    assertThrows(() => readBatchRecord(shorter), MalformedBytesError);
    assertThrows(() => readBatchRecord(Uint8Array.of(...bytes, 0)), MalformedBytesError);
  }));
});

Deno.test("readBatchRecord() refuses an entry of an unknown kind", () => {
  const writer = new ByteWriter();
  const hardState = { term: 1, vote: 1n, commit: 1 };
  const entry = { term: 1, index: 1, kind: 3 as EntryKind, data: bytesOf(2) };
  writeBatchRecord(writer, { start: 1, hardState, first: 1, entries: [entry] });
  assertThrows(() => readBatchRecord(writer.view()), MalformedBytesError, "unknown kind 3");
});

Deno.test("decodeManifest() reads what encodeManifest() wrote", async () => {
  const manifest = fc.record({
    index: fc.maxSafeNat(),
    term: fc.maxSafeNat(),
    configuration: fc.record({
      voters: members,
      outgoing: members,
      learners: members,
      learnersNext: members,
      autoLeave: fc.boolean(),
    }),
    header: fc.uint8Array({ maxLength: 100 }),
    segments: fc.array(fc.record({ id: fc.string({ unit: "grapheme" }), byteLength: fc.nat() })),
  });
  await fc.assert(fc.property(manifest, (value) => {
    assertEquals(decodeManifest(encodeManifest(value), "here"), value);
  }));
});

Deno.test("decodeMeta() distinguishes a null identity from an empty one", () => {
  for (const identity of [null, new Uint8Array(0), bytesOf(300)]) {
    assertEquals(decodeMeta(encodeMeta({ incarnation: 7, identity }), "here"), {
      incarnation: 7,
      identity,
    });
  }
});

Deno.test("decodeMeta() refuses another format", () => {
  const bytes = encodeObject(META, (writer) => writer.varint(9));
  assertThrows(() => decodeMeta(bytes, "here"), StorageVersionError, "here: it has format 9");
});

Deno.test("decodeObject() refuses an object under another name", () => {
  const bytes = encodeManifest(manifestOf(3, 1, [segmentOf(1)]));
  assertThrows(
    () => decodeObject("meta", bytes, "here"),
    StorageCorruptedError,
    'here: checksum mismatch in "meta"',
  );
});
