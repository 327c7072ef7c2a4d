/** The WebSocket close codes of peer connections. */
export const CloseCode = {
  /** A malformed or unexpected frame. */
  Malformed: 4000,
  /** The peer uses another protocol version. */
  WrongVersion: 4001,
  /** The peer belongs to another cluster. */
  WrongCluster: 4002,
  /** The peer is not the member that was dialled, or it dialled another member. */
  WrongMember: 4003,
  /** The peer is not, or not yet, a member. */
  UnknownMember: 4004,
  /** The peer was permanently removed from the cluster. */
  RemovedMember: 4005,
  /** The peer's storage was wiped or replaced. */
  WrongStorage: 4006,
  /** The handshake timed out. */
  HelloTimeout: 4007,
  /** The same peer opened a newer connection. */
  Replaced: 4008,
  /** Nothing was received before the timeout. */
  Silent: 4009,
  /** There are too many connections. */
  TooMany: 4010,
  /** A frame was larger than allowed. */
  FrameTooLarge: 4011,
  /** The member is closing, or has no more use for the connection. */
  Closing: 4012,
  /** The peer sent a message that is invalid or that its role does not allow. */
  Forbidden: 4013,
  /** The peer's storage ID is not known yet, so it must first be reached at its own URL. */
  NotDialledYet: 4014,
} as const;
/** One of the values of {@linkcode CloseCode}. */
export type CloseCode = typeof CloseCode[keyof typeof CloseCode];

/**
 * The codes with which a peer is rejected. Only `NotDialledYet` is expected to clear within
 * moments.
 */
export type RefusalCode =
  | typeof CloseCode.WrongVersion
  | typeof CloseCode.WrongCluster
  | typeof CloseCode.WrongMember
  | typeof CloseCode.UnknownMember
  | typeof CloseCode.RemovedMember
  | typeof CloseCode.WrongStorage
  | typeof CloseCode.NotDialledYet;

/**
 * Why a peer is rejected. Both ends log the reason, which is worded from the rejecting end's view.
 */
export interface Refusal {
  readonly code: RefusalCode;
  readonly reason: string;
}

/** Whether the code is a rejection that a prompt retry cannot fix. */
export function isRefusalCode(code: number): code is RefusalCode {
  return code >= CloseCode.WrongVersion && code <= CloseCode.WrongStorage;
}

/** The maximum length of a close frame's reason (RFC 6455 §5.5). */
const REASON_BYTES_MAX = 123;

/** Truncates a reason to fit a close frame, at a character boundary. */
export function clipReason(reason: string): string {
  const buffer = new Uint8Array(REASON_BYTES_MAX);
  const { read } = new TextEncoder().encodeInto(reason, buffer);
  return reason.slice(0, read);
}

/** Sanitizes a peer's reason for use in a log line. */
export function printableReason(reason: string): string {
  return clipReason(reason.replace(/[\p{Cc}\p{Cf}\u2028\u2029]/gu, "?"));
}
