/**
 * Additions to etcd's range messages, with which locks read their queue. Other servers ignore them.
 */
import { MessageSchema, uint32 } from "./schema.ts";

/**
 * Restricts a range to the holders and waiters (`base/queue_key.ts`) of the lock at its prefix. A
 * server may still return other keys. Kvorum applies the filter to the Range call, before `limit`,
 * and ignores it in a transaction.
 */
export type QueueRead = Record<never, never>;
export const QueueRead: MessageSchema<QueueRead> = new MessageSchema<QueueRead>({});

/** What a serverless instance knows about the entries that a {@linkcode QueueRead} returns. */
export interface QueueState {
  /**
   * If the leases of some entries are past their deadline: the time until the instance revokes
   * them, unless they are renewed.
   */
  overdueMs: number;
}
export const QueueState: MessageSchema<QueueState> = new MessageSchema<QueueState>({
  overdueMs: uint32(1),
});
