/** Fields that etcd lacks, with which a store tells new holders to wait for earlier ones. */
import { defineMessage, int64, type MessageOf } from "./schema.ts";

/**
 * One more comparison of a writing transaction. It fails while a holder with this TTL, from before
 * a restore or a failover, may still run. The transaction must have another comparison.
 */
export const Successor = /* @__PURE__ */ defineMessage(() => ({ ttlSeconds: int64(1) }));
export type Successor = MessageOf<typeof Successor>;

/** The store has lost its recent past, or may have, at least this long ago. */
export const Restored = /* @__PURE__ */ defineMessage(() => ({ agoMs: int64(1) }));
export type Restored = MessageOf<typeof Restored>;
