/** The time and the author that precede a command in the log while a journal exists. */
import type { ByteReader } from "../base/byte_reader.ts";
import type { ByteWriter } from "../base/byte_writer.ts";
import { decodeUtf8, encodeUtf8 } from "../base/utf8.ts";

/** A longer subject is cut, so that a stamp fits the space that an entry reserves. */
const SUBJECT_LENGTH_MAX = 256;
/** A stamp without its subject: a tag, a flag and two varints. */
const FIXED_BYTES_MAX = 12;

/** What the proposer of a command knows, and the rest of the log does not hold. */
export interface ChangeStamp {
  /** The proposer's wall clock, in milliseconds since 1970. */
  readonly atMs: number;
  /** The subject of the caller's scoped token, or empty. */
  readonly subject: string;
  /** Whether the command, and the following ones of its batch, end leases that are due. */
  readonly isExpiry: boolean;
}

/** The stamp of a caller's command. */
export function callerStamp(wallMs: number, subject = ""): ChangeStamp {
  const isLong = subject.length > SUBJECT_LENGTH_MAX;
  return {
    atMs: Math.max(1, Math.floor(wallMs)),
    subject: isLong ? `${subject.slice(0, SUBJECT_LENGTH_MAX)}…` : subject,
    isExpiry: false,
  };
}

/** The most bytes that a stamp with this subject takes in a batch. */
export function stampBytesMax(subject = ""): number {
  // UTF-8 takes up to three bytes per code unit.
  return FIXED_BYTES_MAX + 3 * Math.min(subject.length, SUBJECT_LENGTH_MAX + 1);
}

/** Appends a stamp, without its tag. */
export function writeChangeStamp(stamp: ChangeStamp, writer: ByteWriter): void {
  writer.byte(stamp.isExpiry ? 1 : 0);
  writer.varint(stamp.atMs);
  if (stamp.subject === "") writer.varint(0);
  else writer.bytes(encodeUtf8(stamp.subject));
}

/** Reads what {@linkcode writeChangeStamp} wrote. */
export function readChangeStamp(reader: ByteReader): ChangeStamp {
  const isExpiry = reader.byte() === 1;
  const atMs = reader.varint();
  const subjectBytes = reader.varint();
  const subject = subjectBytes === 0 ? "" : decodeUtf8(reader.raw(subjectBytes));
  return { atMs, subject, isExpiry };
}
