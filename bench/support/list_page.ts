/** The page of `bench/list.ts`. */
import { connect, Live } from "../../mod.ts";
import { listStore } from "../../src/integrations/stores/mod.ts";

/** Follows a prefix. `finish` then waits for `count` keys, and returns the longest task. */
async function follow(kind: string, url: string, prefix: string, count: number): Promise<void> {
  const client = connect(url);
  const isList = kind === "list";
  const list = listStore(client, { prefix });
  const view = isList ? null : await Live.follow(client, { prefix }, (keys) => keys.size);
  const [loaded, complete] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const unsubscribe = (view ?? list).subscribe(() => {
    loaded.resolve();
    if ((view?.value ?? list.getSnapshot().value.length) === count) complete.resolve();
  });
  if (isList) await loaded.promise;
  // The browser reports only tasks of 50 ms or more.
  const durations = [0];
  const tasks = new PerformanceObserver((entries) =>
    durations.push(...entries.getEntries().map(({ duration }) => duration))
  );
  tasks.observe({ type: "longtask" });
  async function finish(): Promise<number> {
    await complete.promise;
    await new Promise((resolve) => setTimeout(resolve, 100));
    tasks.disconnect();
    unsubscribe();
    await client.close();
    return Math.max(...durations);
  }
  Object.assign(globalThis, { finish });
}

Object.assign(globalThis, { follow });
