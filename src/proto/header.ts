import { ByteWriter } from "../base/byte_writer.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import type { ClusterId, MemberId } from "../base/ids.ts";
import { mergeField } from "./codec.ts";
import { writeId, writeNumber } from "./fast_codecs.ts";
import { int64, message, MessageSchema, uint64, uint64Id } from "./schema.ts";
import type { WireReader } from "./wire_reader.ts";
import type { OptionalSpec } from "./schema.ts";

/** The header of every response: the member that served it, and at which revision. */
export interface ResponseHeader {
  clusterId: ClusterId;
  memberId: MemberId;
  /** The store's revision when the request was served. */
  revision: number;
  raftTerm: number;
}
export const ResponseHeader: MessageSchema<ResponseHeader> = new MessageSchema<ResponseHeader>({
  clusterId: uint64Id(1),
  memberId: uint64Id(2),
  revision: int64(3),
  raftTerm: uint64(4),
}, { zero: zeroHeader, merge: mergeHeader, write: writeHeaderFields });

/** The field that holds the header, the same in every response. */
export const HEADER: OptionalSpec<ResponseHeader> = message(1, () => ResponseHeader);

// Specialized codecs: see `fast_codecs.ts`.

function zeroHeader(): ResponseHeader {
  return { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };
}

function mergeHeader(header: ResponseHeader, reader: WireReader): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === 0x08) header.clusterId = reader.uint64Id();
    else if (tag === 0x10) header.memberId = reader.uint64Id();
    else if (tag === 0x18) header.revision = reader.int64();
    else if (tag === 0x20) header.raftTerm = reader.uint64();
    else mergeField(ResponseHeader, header, tag, reader);
  }
}

/** The last header's IDs and their encoding: a member sends the same IDs in every response. */
let lastClusterId = 0n;
let lastMemberId = 0n;
let lastIds = EMPTY_BYTES;

function encodedIds(clusterId: bigint, memberId: bigint): Uint8Array {
  if (clusterId !== lastClusterId || memberId !== lastMemberId) {
    const ids = new ByteWriter();
    writeId(0x08, clusterId, ids);
    writeId(0x10, memberId, ids);
    [lastClusterId, lastMemberId, lastIds] = [clusterId, memberId, ids.copy()];
  }
  return lastIds;
}

function writeHeaderFields(header: ResponseHeader, writer: ByteWriter): void {
  const { clusterId, memberId } = header;
  // The headers inside a transaction have no ids, and must not displace the cached ones.
  if (clusterId !== 0n || memberId !== 0n) writer.raw(encodedIds(clusterId, memberId));
  writeNumber(0x18, header.revision, writer);
  writeNumber(0x20, header.raftTerm, writer);
}

/** Appends the field that holds the header, if there is one. */
export function writeHeader(header: ResponseHeader | undefined, writer: ByteWriter): void {
  if (header === undefined) return;
  writer.byte(0x0a);
  const start = writer.beginPart();
  writeHeaderFields(header, writer);
  writer.endPart(start);
}
