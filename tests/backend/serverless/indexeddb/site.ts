import type { Page } from "../../../support/packages/playwright_core.ts";
import { bundleProgram } from "../../../support/bundle_program.ts";

/**
 * `open(name)` sets the globals `store` and `client`. `stall()` blocks the page's thread until the
 * site's `onStall` has resolved, which freezes the page at an exact point.
 */
const htmlOf = (script: string) => `<!doctype html><script type="module">
import "${script}";
globalThis.open = async (name, options) => {
  const database = kvorum.indexedDbDatabase({ name });
  globalThis.store = await kvorum.openStore({ database, ...options });
  globalThis.client = store.connect({ deadlineMs: 120000 });
};
globalThis.stall = () => {
  const request = new XMLHttpRequest();
  request.open("POST", "/stall", false);
  request.send();
};
</script>`;

/** Runs the body of an async function in a page. */
export function inPage<T>(
  page: { evaluate(script: string): Promise<T> },
  body: string,
): Promise<T> {
  return page.evaluate(`(async () => { ${body} })()`);
}

/** A site on loopback for tests with several tabs. */
export interface Site extends AsyncDisposable {
  readonly url: string;
  /** Runs while a page is in `stall()`. */
  onStall: () => Promise<unknown>;
  /** Opens a tab beside `sibling`, with the store `name`. */
  newTab(sibling: Page, name: string, path?: string): Promise<Page>;
  /** Runs a script up to its `stall()`, and keeps the tab frozen until the result is disposed. */
  freeze(tab: Page, script?: string): Promise<AsyncDisposable>;
}

/** Serves a page with this checkout at every path, and one with `oldScript` at `/old`. */
export async function serveSite(oldScript = ""): Promise<Site> {
  const script = await bundleProgram(new URL("page.ts", import.meta.url));
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async ({ url }) => {
    if (url.endsWith("/stall")) return await site.onStall().then(() => new Response());
    const [type, body] = url.endsWith(".js")
      ? ["javascript", url.endsWith("/old.js") ? oldScript : script]
      : ["html", htmlOf(url.endsWith("/old") ? "/old.js" : "/page.js")];
    return new Response(body, { headers: { "content-type": `text/${type}` } });
  });
  const site: Site = {
    url: `http://127.0.0.1:${server.addr.port}/`,
    onStall: (): Promise<unknown> => Promise.resolve(),
    async newTab(sibling: Page, name: string, path = ""): Promise<Page> {
      const tab = await sibling.context().newPage();
      await tab.goto(site.url + path);
      await inPage(tab, `await open("${name}")`);
      return tab;
    },
    async freeze(tab: Page, script = "stall()") {
      const [stalled, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      site.onStall = () => (stalled.resolve(), resumed.promise);
      const running = inPage(tab, script);
      await Promise.race([stalled.promise, running]);
      return {
        async [Symbol.asyncDispose]() {
          resumed.resolve();
          await running;
        },
      };
    },
    [Symbol.asyncDispose]: () => server.shutdown(),
  };
  return site;
}

/**
 * A script that freezes the page once, between the read and the write of the next call of `method`.
 */
export function stallBeforeWrite(method: "append" | "publishSnapshot"): string {
  return `const prototype = Object.getPrototypeOf(kvorum.indexedDbDatabase());
  const original = prototype.${method};
  prototype.${method} = function (...args) {
    prototype.${method} = original;
    const { transaction } = IDBDatabase.prototype;
    IDBDatabase.prototype.transaction = function (...args) {
      if (args[1] === "readwrite") {
        IDBDatabase.prototype.transaction = transaction;
        stall();
      }
      return transaction.apply(this, args);
    };
    return original.apply(this, args);
  };`;
}

/** A script that writes until its tab has saved `count` snapshots. The log is then trimmed. */
export function snapshotTimes(name: string, count: number): string {
  return `let saved = 0;
  const database = kvorum.indexedDbDatabase({ name: "${name}" });
  const onEvent = ({ type }) => saved += type === "snapshotSaved";
  const filler = await kvorum.openStore({ database, onEvent });
  while (saved < ${count}) {
    await filler.client.put("filler", "x".repeat(600000), { deadlineMs: 120000 });
  }
  await filler.close();`;
}

/**
 * A script in which two stores race to create one key. It returns the numbers of the stores that
 * were told that they won, and the value that each then reads.
 */
export function raceToCreate(name: string, libraries = "[kvorum, kvorum]"): string {
  return `const stores = [];
  for (const { openStore, indexedDbDatabase } of ${libraries}) {
    const database = indexedDbDatabase({ name: "${name}" });
    stores.push(await openStore({ database }));
  }
  const results = await Promise.all(stores.map(({ client }, at) => {
    const { compare, op } = ${libraries}[at];
    return client.txn().when(compare.missing("owner")).do(op.put("owner", String(at))).commit();
  }));
  const read = ({ client }) => client.get("owner").then((kv) => kv.text(), String);
  const values = await Promise.all(stores.map(read));
  await Promise.all(stores.map((store) => store.close()));
  return { winners: ["0", "1"].filter((at) => results[at].succeeded), values };`;
}
