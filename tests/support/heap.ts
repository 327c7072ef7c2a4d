import v8 from "node:v8";
import vm from "node:vm";

let collect: (() => void) | undefined;

/** Frees everything that is unreachable. */
export async function collectGarbage(): Promise<void> {
  if (collect === undefined) {
    v8.setFlagsFromString("--expose-gc");
    collect = vm.runInNewContext("gc");
  }
  // A `WeakRef` keeps its target until the turn ends, and buffers are freed after their collection.
  for (let round = 0; round < 2; round++) {
    await new Promise((resolve) => setTimeout(resolve));
    collect!();
  }
}

/** The bytes of this process's objects and buffers that are still reachable. */
export async function retainedBytes(): Promise<number> {
  await collectGarbage();
  const { heapUsed, external } = Deno.memoryUsage();
  return heapUsed + external;
}
