/** Fields that etcd lacks, with which a store tells new holders to wait for earlier ones. */
import { int64, MessageSchema } from "./schema.ts";

/**
 * One more comparison of a writing transaction. It fails while a holder with this TTL, from before
 * a restore or a failover, may still run. The transaction must have another comparison.
 */
export interface Successor {
  ttlSeconds: number;
}
export const Successor: MessageSchema<Successor> = new MessageSchema<Successor>({
  ttlSeconds: int64(1),
});

/** The store has lost its recent past, or may have, at least this long ago. */
export interface Restored {
  agoMs: number;
}
export const Restored: MessageSchema<Restored> = new MessageSchema<Restored>({ agoMs: int64(1) });
