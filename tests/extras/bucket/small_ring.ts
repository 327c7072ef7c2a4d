import type { Bucket } from "../../../src/extras/bucket/bucket.ts";
import { BucketDatabase } from "../../../src/extras/bucket/bucket_database.ts";
import { RetryingBucket } from "../../../src/extras/bucket/retrying_bucket.ts";
import { Ring } from "../../../src/extras/bucket/ring.ts";
import { PLATFORM_CLOCK as clock } from "../../../src/platform/clock.ts";
import { PLATFORM_PRNG as prng } from "../../../src/platform/prng.ts";

/** A ring of this size is quick to create, and wraps often. */
export const SLOT_COUNT = 64;

/** An adapter that creates a small ring. */
export function withSmallRing(bucket: Bucket): BucketDatabase {
  return new BucketDatabase({ bucket, clock, prng }, SLOT_COUNT);
}

/** Creates a small ring, which the store that is created there then uses. */
export function createSmallRing(bucket: Bucket): Promise<Ring> {
  return Ring.create(
    { bucket: new RetryingBucket({ bucket, clock, prng }), clock, prng },
    SLOT_COUNT,
  );
}
