import { MessageSchema, repeated, uint32 } from "./schema.ts";

/**
 * Not in etcd: the keys of a range's response that the client needs. It only saves bytes, so a
 * server may return all keys. Kvorum applies it to the ranges directly in a transaction's
 * `success`.
 */
export interface RangeSample {
  /** Indexes into the keys within `limit`, each modulo their number. The keys keep their order. */
  positions: number[];
}
export const RangeSample: MessageSchema<RangeSample> = new MessageSchema<RangeSample>({
  positions: repeated(uint32(1)),
});
