/** Tabs of the simulated browser that a test drives step by step. */
import { suiteSeeds } from "../../../sweep/simulator.ts";
import type { Scripts } from "./browser.ts";
import { bundleScripts } from "./scripts.ts";
import { OPTIONS, type Site, USERS, withSite } from "./site.ts";

/** A token function whose request fails. */
export const failing = (): Promise<string> => Promise.reject(new Error("No token"));

/** A token function whose request never ends. */
export const hanging = (): Promise<string> => new Promise(() => {});

/** Opens a replica in a new page, with a view of each user's secret. `token` can be replaced. */
async function openTab(site: Site, scripts: Scripts, token: () => Promise<string>, options = {}) {
  const { realm, window, kvorum } = site.browser.openPage(scripts);
  const tab = { token, userChanges: 0, connection: [] as string[] };
  const replica = await kvorum.openBrowserReplica({
    ...OPTIONS,
    token: () => tab.token(),
    onError: reportError,
    ...options,
  });
  const { client } = replica;
  client.status.addEventListener("userchange", () => tab.userChanges++);
  const views = USERS.map((user) => kvorum.keyStore(client, `${user}/secret`));
  for (const view of views) view.subscribe(() => {});
  const connection = kvorum.connectionStore(client);
  connection.subscribe(() => {
    const { value, error } = connection.getSnapshot();
    tab.connection.push(error?.code ?? value);
  });
  await realm.sleep(1_000);
  return Object.assign(tab, {
    realm,
    kvorum,
    replica,
    client,
    /** The users whose secrets the views show. */
    shown: () => USERS.filter((_, i) => views[i].getSnapshot().value).join(),
    hide() {
      window.emit("pagehide", { persisted: true });
      realm.isCached = true;
      realm.freeze();
    },
    show() {
      realm.isCached = false;
      realm.resume();
      window.emit("pageshow", { persisted: true });
    },
  });
}

function stageOf(site: Site, scripts: Scripts) {
  return {
    ...site,
    /** Returns a token function. */
    as: (user: string, options = {}) => () => site.tokenOf(user, options),
    open: (token: () => Promise<string>, options = {}) => openTab(site, scripts, token, options),
    sleep: (durationMs: number) => site.deployment.sleep(durationMs),
  };
}

/** Returns a test that runs a script several times, each with another order of tasks. */
export function scripted(
  script: (stage: ReturnType<typeof stageOf>) => Promise<void>,
): () => Promise<void> {
  return async () => {
    const scripts = await bundleScripts();
    for (const seed of suiteSeeds(3)) await withSite(seed, (it) => script(stageOf(it, scripts)));
  };
}
