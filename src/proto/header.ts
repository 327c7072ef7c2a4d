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
  /** The leader as far as that member knows, or zero. It is a hint, and may be outdated. */
  leaderId: MemberId;
}
export const ResponseHeader: MessageSchema<ResponseHeader> = new MessageSchema<ResponseHeader>(
  {
    clusterId: uint64Id(1),
    memberId: uint64Id(2),
    revision: int64(3),
    raftTerm: uint64(4),
    leaderId: uint64Id(5),
  },
  { zero: zeroHeader, merge: mergeHeader, write: writeHeaderFields },
);

/** The field that holds the header, the same in every response. */
export const HEADER: OptionalSpec<ResponseHeader> = message(1, () => ResponseHeader);

// Specialized codecs: see `fast_codecs.ts`.

function zeroHeader(): ResponseHeader {
  return { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0, leaderId: 0n };
}

function mergeHeader(header: ResponseHeader, reader: WireReader): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === 0x08) header.clusterId = reader.uint64Id();
    else if (tag === 0x10) header.memberId = reader.uint64Id();
    else if (tag === 0x18) header.revision = reader.int64();
    else if (tag === 0x20) header.raftTerm = reader.uint64();
    else if (tag === 0x28) header.leaderId = reader.uint64Id();
    else mergeField(ResponseHeader, header, tag, reader);
  }
}

/** Returns a writer of one ID field. It keeps the last encoding, which most responses repeat. */
function repeatedIdWriter(tag: number): (id: bigint, writer: ByteWriter) => void {
  let lastId = 0n;
  let lastBytes = EMPTY_BYTES;
  return (id, writer) => {
    // The headers inside a transaction have no IDs, and must not displace the kept one.
    if (id === 0n) return;
    if (id !== lastId) {
      const field = new ByteWriter();
      writeId(tag, id, field);
      [lastId, lastBytes] = [id, field.copy()];
    }
    writer.raw(lastBytes);
  };
}

const writeClusterId = repeatedIdWriter(0x08);
const writeMemberId = repeatedIdWriter(0x10);
const writeLeaderId = repeatedIdWriter(0x28);

function writeHeaderFields(header: ResponseHeader, writer: ByteWriter): void {
  writeClusterId(header.clusterId, writer);
  writeMemberId(header.memberId, writer);
  writeNumber(0x18, header.revision, writer);
  writeNumber(0x20, header.raftTerm, writer);
  writeLeaderId(header.leaderId, writer);
}

/** Appends the field that holds the header, if there is one. */
export function writeHeader(header: ResponseHeader | undefined, writer: ByteWriter): void {
  if (header === undefined) return;
  writer.byte(0x0a);
  const start = writer.beginPart();
  writeHeaderFields(header, writer);
  writer.endPart(start);
}
