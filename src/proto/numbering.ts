/**
 * An addition to etcd's transaction, with which `enqueueOp` lets the store choose a job's place in
 * its queue. etcd and stores below level 7 ignore it, and keep the client's number.
 */
import { bool, message, MessageSchema, repeated, string, uint32 } from "./schema.ts";

/** Where a number stands in one of the transaction's puts. */
export interface NumberPlace {
  /** The index of the put in `success`. */
  operation: number;
  /** Whether it stands in the value, not the key. */
  isValue: boolean;
  /** The bytes that follow it. Counting from the end makes it independent of a namespace. */
  bytesAfter: number;
}
export const NumberPlace: MessageSchema<NumberPlace> = new MessageSchema<NumberPlace>({
  operation: uint32(1),
  isValue: bool(2),
  bytesAfter: uint32(3),
});

/**
 * Asks the store to raise a decimal number of fixed length, until the key of the first place sorts
 * after every key that has the same start and a number below `end`.
 */
export interface Numbering {
  /** The number stays below this one, which has as many digits. */
  end: string;
  /** All hold the same number. The first is in a key. */
  places: NumberPlace[];
}
export const Numbering: MessageSchema<Numbering> = new MessageSchema<Numbering>({
  end: string(1),
  places: repeated(message(2, () => NumberPlace)),
});
