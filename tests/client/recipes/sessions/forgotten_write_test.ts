/** Recipes that run until they are stopped, when the cluster forgets the result of a retry. */
import { assertEquals } from "@std/assert";
import { outcomeUnknown } from "../../../../src/client/errors.ts";
import { KvorumError, lead, Queue, schedule, work } from "../../../../src/entries/client.ts";
import { aborted } from "../../../../src/client/recipes/wait.ts";
import { until, watched, withClient } from "../fixture.ts";

/** Applies the client's write number `nth`, and reports its outcome as unknown. */
function forget({ transport }, nth) {
  const call = transport.call.bind(transport);
  let writes = 0;
  transport.call = async (method, ...rest) => {
    const result = await call(method, ...rest);
    if (method.retry !== "identified" || ++writes !== nth) return result;
    throw outcomeUnknown(
      new KvorumError("FAILED_PRECONDITION", "kvorum: request identity expired"),
    );
  };
}

const RECIPES = {
  work: (client, signal, run) => work(client, "q", { signal }, run),
  lead: (client, signal, run) =>
    lead(client, "leader", { signal }, (held) => (run(), aborted(held.signal))),
  schedule: (client, signal, run) => schedule(client, "s", { signal, everySeconds: 1 }, run),
};

for (const [name, start] of Object.entries(RECIPES)) {
  Deno.test(`${name}() continues after a write of its own has an unknown outcome`, async () => {
    for (const nth of [1, 2, 3, 4]) {
      await withClient(async ({ client, connect, pass }) => {
        await new Queue(client, "q").enqueue("job");
        const own = connect();
        forget(own, nth);
        const stop = new AbortController();
        let hasRun = false;
        const running = start(own, stop.signal, () => void (hasRun = true));
        const state = watched(running);
        await until(async () => (await pass(500), hasRun || state.isSettled));
        stop.abort();
        await running;
        assertEquals(hasRun, true, `write ${nth}`);
      });
    }
  });
}
