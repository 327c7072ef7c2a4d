/** The last argument of a queue's constructor. */
import type { StandardSchema } from "../../client/wrappers/standard_schema.ts";
import type { Codec } from "../../client/wrappers/typed.ts";
import { checkOptions } from "../../platform/options.ts";

/** A codec or Standard Schema that encodes and validates a queue's values, as for `typed`. */
export type QueueCodec<T, Decoded> =
  | Codec<Decoded, T>
  | StandardSchema<T, Decoded>
  | Codec<unknown, T>
  | StandardSchema<T, unknown>;

/** Options of {@linkcode Queue} and {@linkcode PriorityQueue}. */
export interface QueueOptions<T = unknown, Decoded = T> {
  /**
   * A codec or Standard Schema that encodes and validates the values, as for `typed`.
   *
   * @default {none}
   */
  readonly codec?: QueueCodec<T, Decoded> | undefined;
  /**
   * Whether the keys that etcd's `recipe.Queue` writes, `name/` and 19 digits, are jobs. The queue
   * then runs and deletes every such key, even a record with a 19-digit ID.
   *
   * @default {false}
   */
  readonly etcdItems?: boolean | undefined;
}

/**
 * Accepts a codec in place of the options.
 * @throws {TypeError} for an unknown option
 */
export function queueOptionsOf<T, Decoded>(
  given: QueueCodec<T, Decoded> | QueueOptions<T, Decoded> | undefined,
): QueueOptions<T, Decoded> {
  if (given === undefined) return {};
  const isOptions = typeof given === "object" && given !== null &&
    !["~standard", "encode", "decode"].some((name) => name in given);
  if (!isOptions) return { codec: given as QueueCodec<T, Decoded> };
  return checkOptions(given as QueueOptions<T, Decoded>, { codec: "any", etcdItems: "boolean" });
}
