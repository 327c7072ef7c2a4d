import { assertEquals } from "@std/assert";
import { type KvorumClient, KvorumError, Lock, type Session } from "../../src/client/mod.ts";
import { sleep } from "./sleep.ts";

/** Writes new keys and tries the held lock "report" until it is disposed. */
export function startLoad(
  client: KvorumClient,
  rival: Session,
  acknowledged: string[],
): AsyncDisposable {
  let isOver = false;
  const running = (async () => {
    for (let n = 0; !isOver; n++, await sleep(50)) {
      try {
        await client.put(`load/${n}`, "");
        acknowledged.push(`load/${n}`);
        assertEquals(await Lock.tryAcquire(rival, "report"), null, "The lock has two holders");
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
      }
    }
  })();
  return {
    [Symbol.asyncDispose]() {
      isOver = true;
      return running;
    },
  };
}
