import { bool, message, MessageSchema, repeated, uint64, uint64Id } from "./schema.ts";

/**
 * The member that stands for a serverless store's database. Its instance changes at each failover.
 * No real member has this ID, so an instance that reports no timeline contradicts none that does.
 */
export const DATABASE_MEMBER = 0n;

/** A member, and a checksum of the random ID that its storage got when it was created. */
export interface MemberInstance {
  memberId: bigint;
  instance: number;
}
export const MemberInstance: MessageSchema<MemberInstance> = /* @__PURE__ */ new MessageSchema<
  MemberInstance
>(() => ({ memberId: uint64Id(1), instance: uint64(2) }));

/**
 * Identifies the history that revisions belong to; Kvorum's addition to etcd's messages. A cluster
 * that is recreated with the same flags has the same cluster and member IDs, but other instances.
 */
export interface History {
  members: MemberInstance[];
  /** Whether the server is a read replica. */
  isCopy: boolean;
  /** Whether that read replica is not live. */
  isStale: boolean;
  /** Whether that read replica is connected, but receives its changes late. */
  isLagging: boolean;
}
export const History: MessageSchema<History> = /* @__PURE__ */ new MessageSchema<History>(() => ({
  members: repeated(message(1, () => MemberInstance)),
  isCopy: bool(2),
  isStale: bool(3),
  isLagging: bool(4),
}));
