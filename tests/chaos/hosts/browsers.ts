/**
 * The IndexedDB store and the browser replica, each in two tabs of Chromium, Firefox and WebKit.
 */
import { bundleProgram } from "../../support/bundle_program.ts";
import { ChromiumPage, keepVisible } from "../../support/chromium.ts";
import { Firefox } from "../../support/firefox.ts";
import type { ProgramName } from "../../support/programs.ts";
import { sleep } from "../../support/sleep.ts";
import { until } from "../../support/until.ts";
import { WebKit } from "../../support/webkit.ts";
import type { Fault, Host, Omission, Route, RunningHost } from "../host.ts";
import { lostReplies, silence } from "./links.ts";
import { bundleWithPrevious } from "./previous_release.ts";
import { Cluster } from "./raft.ts";
import { FREEZE_MS, FULL_MS, started } from "./servers.ts";
import { Tab, TabTransport } from "./tab.ts";

const PAGE = new URL("tab_page.ts", import.meta.url);
const WORKER = new URL("replica_worker.ts", import.meta.url);
const WRITER = new URL("writing_worker.ts", import.meta.url);
/** The page behind a link. It presses Back when the site responds. */
const AWAY_PAGE = `<!doctype html><script>
  onpageshow = () => fetch("/return", { method: "POST" }).then(() => history.back());
</script>`;
/** Each reload ends a worker at a random point of its work. */
const WORKER_RELOADS = 4;
const HIDDEN_MS = 3_000;

/** A running browser. */
interface Browser extends AsyncDisposable {
  openTab(url: string): Promise<unknown>;
  /** Hides every tab behind a new one, until the result is disposed. */
  cover?(): Promise<AsyncDisposable>;
  /** Kills the whole browser, and starts it again without tabs. */
  crash?(): Promise<void>;
  setQuota?(url: string, bytes: number): Promise<void>;
}

interface Engine {
  readonly name: string;
  readonly needs: readonly ProgramName[];
  start(): Promise<Browser>;
}

const CHROMIUM: Engine = {
  name: "Chromium",
  needs: ["chromium"],
  async start() {
    const profile = await Deno.makeTempDir();
    const open = () => ChromiumPage.open(profile, "about:blank");
    let chromium = await open();
    const newPage = () => chromium.page.context().newPage();
    const tabs: ChromiumPage["page"][] = [];
    return {
      async openTab(url) {
        const page = await newPage();
        tabs.push(page);
        await page.goto(url);
      },
      async cover() {
        await Promise.all(tabs.map((tab) => keepVisible(tab, false)));
        const page = await newPage();
        await page.bringToFront();
        return {
          async [Symbol.asyncDispose]() {
            await page.close();
            await Promise.all(tabs.map((tab) => keepVisible(tab, true)));
          },
        };
      },
      async crash() {
        await chromium.kill();
        tabs.length = 0;
        chromium = await open();
      },
      setQuota: (url, bytes) => chromium.setQuota(url, bytes),
      [Symbol.asyncDispose]: () => chromium.kill(),
    };
  },
};

const FIREFOX: Engine = {
  name: "Firefox",
  needs: ["firefox"],
  async start() {
    const firefox = await Firefox.start();
    return Object.assign(firefox, {
      openTab: (url: string) => firefox.open(url),
      async cover() {
        const tab = await firefox.open("about:blank");
        return { [Symbol.asyncDispose]: () => tab.close() };
      },
    });
  },
};

const WEBKIT: Engine = { name: "WebKit", needs: ["webkit", "xvfb"], start: () => WebKit.start() };

/** A site with two tabs. Each has a store of its own, or a replica of `cluster`. */
class Tabs implements RunningHost {
  readonly tabs: readonly Tab[] = [new Tab(), new Tab()];
  /** The scripts by path. The first tab loads `/0.js`, and the second `/1.js`. */
  readonly scripts = new Map<string, string>();
  readonly cluster: Cluster | null;
  browser!: Browser;
  /** Runs while a tab shows the page behind a link. */
  whileAway: () => Promise<void> = () => Promise.resolve();
  readonly #resources = new AsyncDisposableStack();
  readonly #site: Deno.HttpServer<Deno.NetAddr>;
  #routeCount = 0;

  private constructor(cluster: Cluster | null) {
    this.cluster = this.#resources.use(cluster);
    const ended = new AbortController();
    this.#resources.defer(() => ended.abort());
    const options = { hostname: "127.0.0.1", port: 0, signal: ended.signal, onListen() {} };
    this.#site = Deno.serve(options, (request) => this.#serve(request));
  }

  static start(engine: Engine, cluster: Cluster | null, isFirstPrevious: boolean): Promise<Tabs> {
    const host = new Tabs(cluster);
    return started(host, async () => {
      host.scripts.set("/0.js", await (isFirstPrevious ? bundleWithPrevious : bundleProgram)(PAGE));
      host.scripts.set("/1.js", await bundleProgram(PAGE));
      if (cluster !== null) host.scripts.set("/worker.js", await bundleProgram(WORKER));
      else host.scripts.set("/writer.js", await bundleProgram(WRITER));
      host.browser = host.#resources.use(await engine.start());
      await host.openTabs();
    });
  }

  get url(): string {
    return `http://127.0.0.1:${this.#site.addr.port}/`;
  }

  get links(): RunningHost["links"] {
    return this.cluster?.links ?? [];
  }

  async openTabs(): Promise<void> {
    const endpoint = this.cluster === null ? "" : `&endpoint=${this.cluster.route().endpoints[0]}`;
    for (const [i, tab] of this.tabs.entries()) {
      tab.detach();
      await this.browser.openTab(`${this.url}?tab=${i}${endpoint}`);
      await until(() => tab.isReady);
    }
  }

  /** Reloads a tab, without closing its store. */
  async reload(tab: Tab): Promise<void> {
    tab.tell({ command: "reload" });
    tab.detach();
    await until(() => tab.isReady);
  }

  /** Takes a tab to another page, runs `meanwhile`, and presses Back. */
  async leave(tab: Tab, pressesForward: boolean, meanwhile: () => Promise<void>): Promise<void> {
    const done = Promise.withResolvers<void>();
    this.whileAway = () => meanwhile().then(done.resolve, done.reject);
    tab.tell({ command: "leave", pressesForward });
    tab.detach();
    await done.promise;
    await until(() => tab.isReady);
  }

  route(): Route {
    const tab = this.tabs[this.#routeCount++ % this.tabs.length];
    return { endpoints: [], transport: new TabTransport(tab) };
  }

  directRoute(): Route {
    return this.cluster?.directRoute() ?? this.route();
  }

  async reopen(): Promise<void> {
    await Promise.all(this.tabs.map((tab) => this.reload(tab)));
  }

  takeProblems(): string[] {
    const logged = this.cluster?.takeProblems() ?? [];
    return [...new Set(this.tabs.flatMap(({ problems }) => problems.splice(0))), ...logged];
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  async #serve(request: Request): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    const number = Number(searchParams.get("tab"));
    if (pathname === "/socket") {
      const { socket, response } = Deno.upgradeWebSocket(request, { idleTimeout: 0 });
      this.tabs[number].accept(socket);
      return response;
    }
    if (pathname === "/clear") {
      return new Response("", { headers: { "clear-site-data": '"storage"' } });
    }
    if (pathname === "/sleep") await sleep(Number(searchParams.get("ms")));
    if (pathname === "/return") await this.whileAway();
    if (pathname === "/away") {
      return new Response(AWAY_PAGE, { headers: { "content-type": "text/html" } });
    }
    const script = this.scripts.get(pathname);
    const type = script === undefined ? "text/html" : "text/javascript";
    const page = `<!doctype html><script type="module" src="/${number}.js"></script>`;
    // `no-store` would keep the page out of the back/forward cache.
    const caching = script === undefined ? "no-cache" : "no-store";
    return new Response(script ?? page, {
      headers: { "content-type": type, "cache-control": caching },
    });
  }
}

const fillQuota: Fault<Tabs> = async (host, { findings }) => {
  await host.browser.setQuota!(host.url, 1);
  await sleep(FULL_MS);
  await host.browser.setQuota!(host.url, 2 ** 33);
  const problems = host.takeProblems().filter((text) => !/quota|full|space/i.test(text));
  for (const problem of problems) findings.report(problem);
};

/** A tab leaves while it holds a lock, which the other tab then takes. */
function backAndForward(engine: Engine): Fault<Tabs> {
  return async (host, { kvorum, findings }) => {
    const [first, second] = host.tabs;
    // Either tab may run the replica's worker.
    const trips = [[first, second, false], [first, second, true], [second, first, false]] as const;
    // Few trips leave during a write, which WebKit can undo.
    const repeats = engine === WEBKIT && host.cluster === null ? 10 : 1;
    for (
      const [tab, other, pressesForward] of Array.from({ length: repeats }, () => trips).flat()
    ) {
      const transport = new TabTransport(other);
      await using client = kvorum.connect([], { transport, deadlineMs: 60_000 });
      await tab.run({ command: "hold", name: "left", ttlSeconds: 3 });
      await host.leave(tab, pressesForward, () => kvorum.lock(client, "left", () => {}));
    }
    // The other engines may reload the page instead.
    if (engine === WEBKIT && host.tabs.every(({ restorations }) => restorations === 0)) {
      findings.report("no page has returned from the back/forward cache");
    }
  };
}

const reloadWorkers: Fault<Tabs> = async (host, { prng }) => {
  for (let i = 0; i < WORKER_RELOADS; i++) {
    // A replica's worker moves to the other tab at each reload.
    const tab = host.tabs[i % host.tabs.length];
    if (host.cluster === null) await tab.run({ command: "startWriter" });
    await sleep(prng.between(0, 300));
    await host.reload(tab);
  }
  await host.tabs[0].run({ command: "useDatabases" });
};

const hideTabs: Fault<Tabs> = async ({ browser, tabs }, { until, untilWrites }) => {
  await using _ = await browser.cover!();
  for (const tab of tabs) {
    await until("a hidden tab", async () => await tab.run({ command: "visibility" }) === "hidden");
  }
  await sleep(HIDDEN_MS);
  await untilWrites();
};

/** The faults of both kinds of browser host. */
function tabFaults(engine: Engine) {
  return {
    async kill(host, stage) {
      for (const tab of host.tabs) {
        await host.reload(tab);
        await stage.untilWrites();
      }
      if (host.browser.crash === undefined) return;
      await host.browser.crash();
      await host.openTabs();
    },
    async freeze({ tabs }, { prng }) {
      tabs[prng.between(0, tabs.length)].tell({ command: "freeze", durationMs: FREEZE_MS });
      await sleep(FREEZE_MS);
    },
    storageFull: engine === CHROMIUM
      ? fillQuota
      : { omitted: "Only Chromium lets a test change the quota of a running page." },
    undoneWrite: { omitted: "Only a Durable Object lets other code roll back the store's writes." },
    async storageErased({ tabs: [tab] }) {
      // Once a reload has ended a worker during a commit, no script can delete its database in
      // WebKit (bug 324094). Clearing the site's data, as a user would, still does.
      await tab.run({ command: "erase", clearsSite: engine === WEBKIT });
    },
    backAndForward: backAndForward(engine),
    workerReload: reloadWorkers,
    hiddenTab: engine === WEBKIT
      ? { omitted: "On a virtual display, WebKitGTK keeps every page visible." }
      : hideTabs,
    async siteDataCleared(host, { untilWrites }) {
      await host.tabs[0].run({ command: "erase", clearsSite: true });
      if (host.cluster === null) return;
      // In Chromium, the two pages then have separate Web Locks.
      await host.reload(host.tabs[1]);
      await untilWrites();
    },
  } satisfies Partial<Host<Tabs>["faults"]>;
}

function indexedDbHost(engine: Engine): Host<Tabs> {
  const noNetwork: Omission = { omitted: "The store and its clients use no network." };
  const upgradeTab: Fault<Tabs> = async (host) => {
    await sleep(2_000);
    host.scripts.set("/0.js", await bundleProgram(PAGE));
    await host.reload(host.tabs[0]);
  };
  return {
    name: `indexeddb-${engine.name.toLowerCase()}`,
    title: `IndexedDB in ${engine.name}`,
    needs: engine.needs,
    start: ({ withPreviousRelease }) => Tabs.start(engine, null, withPreviousRelease),
    faults: {
      ...tabFaults(engine),
      previousRelease: upgradeTab,
      lostReplies: noNetwork,
      silence: noNetwork,
    },
  };
}

function replicaHost(engine: Engine): Host<Tabs> {
  return {
    name: `replica-${engine.name.toLowerCase()}`,
    title: `Browser replica in ${engine.name}`,
    needs: engine.needs,
    start: async (options) =>
      Tabs.start(engine, await Cluster.start(1, ["--cors", "*"], options), false),
    faults: {
      ...tabFaults(engine),
      async previousRelease({ cluster }) {
        const [member] = cluster!.stores;
        member.isPrevious = false;
        await member.restart();
      },
      lostReplies,
      silence,
    },
    survivesErasure: true,
    omittedWorkloads: { openKv: "A browser replica serves only keys, watches and leases." },
  };
}

/** The hosts of this file. */
export const BROWSER_HOSTS: readonly Host[] = [indexedDbHost, replicaHost]
  .flatMap((hostIn) => [CHROMIUM, FIREFOX, WEBKIT].map(hostIn));
