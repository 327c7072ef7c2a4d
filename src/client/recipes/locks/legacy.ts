/** Through 0.9.0, a `ReadLock` needed permission only for the keys below `read/` and `write/`. */
import { warnOnce } from "../../../platform/warnings.ts";
import { KvorumError } from "../../errors.ts";
import type { KeyQueue } from "./key_queue.ts";

/**
 * Calls `acquire`. If the user may not read the lock's other keys, calls it again with a queue in
 * which the reader waits only for `WriteLock`.
 */
export async function withReaderRights<T>(
  toQueue: () => KeyQueue,
  acquire: (toQueue: () => KeyQueue) => Promise<T>,
): Promise<T> {
  try {
    return await acquire(toQueue);
  } catch (error) {
    if (!(error instanceof KvorumError) || error.code !== "PERMISSION_DENIED") throw error;
  }
  const queue = toQueue();
  const result = await acquire(() => ({ ...queue, prefix: `${queue.root}write/` }));
  warnOnce(
    "a ReadLock may not read all keys below its name, so it waits for WriteLock but not for " +
      "lock or Lock; grant read access to that prefix",
  );
  return result;
}
