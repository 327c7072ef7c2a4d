/** The result that is kept for a retry, and its format in snapshots. */
import { type ByteReader, MalformedBytesError } from "../../base/byte_reader.ts";
import type { ByteWriter } from "../../base/byte_writer.ts";
import { AUTH_LEVEL } from "../../base/level.ts";
import type { CommandKind } from "../../proto/command.ts";
import { Login } from "../../proto/login.ts";
import type { Reason } from "./result.ts";

/** The stored result of a request. */
export interface StoredResult {
  readonly kind: CommandKind;
  readonly reason: Reason | null;
  readonly revision: number;
  /**
   * The encoded response, or null if the request failed or the response was too large or evicted.
   */
  readonly response: Uint8Array | null;
  /** The login that sent the request. */
  readonly login: number;
}

/** The snapshot format stores a reason as its position in this list. Only append to it. */
const REASONS: readonly Reason[] = [
  "key not provided",
  "key not found",
  "value provided",
  "lease provided",
  "too many operations",
  "duplicate key",
  "invalid sort option",
  "compacted",
  "future revision",
  "lease not found",
  "lease exists",
  "lease ttl too large",
  "no space",
  "corrupt",
  "malformed command",
  "identity expired",
  "member not found",
  "member exists",
  "peer url exists",
  "too many learners",
  "not a learner",
  "user name empty",
  "user exists",
  "user not found",
  "role name empty",
  "role exists",
  "role not found",
  "role not granted",
  "permission not given",
  "permission not granted",
  "invalid auth management",
  "write too large",
  "no root user",
  "root lacks role",
  "authentication off",
  "old auth revision",
  "permission denied",
  "not an integer",
  "overflow",
  "invalid ttl",
  "invalid journal",
  "journals overlap",
  "journals too large",
  "count differs",
  "invalid numbering",
];

/** Whether results are encoded alike at two feature levels. */
export function isSameFormat(level: number, other: number): boolean {
  return (level >= AUTH_LEVEL) === (other >= AUTH_LEVEL);
}

/** Appends a result. */
export function writeResult(writer: ByteWriter, result: StoredResult, level: number): void {
  const { kind, reason, revision, response, login } = result;
  writer.byte(kind);
  writer.byte(reason === null ? 0 : REASONS.indexOf(reason) + 1);
  writer.varint(revision);
  // The length plus one, so that 0 means no response and 1 an empty one.
  writer.varint(response === null ? 0 : response.length + 1);
  if (response !== null) writer.raw(response);
  if (level >= AUTH_LEVEL) writer.varint(login);
}

/** Reads what {@linkcode writeResult} wrote. */
export function readResult(reader: ByteReader, level: number): StoredResult {
  const kind = reader.byte() as CommandKind;
  const reason = readReason(reader);
  const revision = reader.varint();
  const length = reader.varint();
  // Copied, because a view would keep its whole buffer in memory.
  const response = length === 0 ? null : reader.raw(length - 1).slice();
  const login = level >= AUTH_LEVEL ? reader.varint() : Login.Anonymous;
  return { kind, reason, revision, response, login };
}

/** Validates a result without allocating, and returns the length of its response. */
export function skipResult(reader: ByteReader, level: number): number {
  reader.byte();
  readReason(reader);
  reader.varint();
  const responseBytes = Math.max(0, reader.varint() - 1);
  reader.skip(responseBytes);
  if (level >= AUTH_LEVEL) reader.varint();
  return responseBytes;
}

function readReason(reader: ByteReader): Reason | null {
  const number = reader.byte();
  if (number > REASONS.length) {
    throw new MalformedBytesError(`Cannot read a stored response with unknown reason ${number}`);
  }
  return number === 0 ? null : REASONS[number - 1];
}
