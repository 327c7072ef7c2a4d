/** The measurements of `bench/links.ts`. */
import type * as Client from "../../src/entries/client.ts";
import { op } from "../../src/client/kv/txn.ts";
import type * as Replica from "../../src/entries/read_replica.ts";
import { Site } from "../../tests/host/browser/site.ts";
import { ChromiumPage } from "../../tests/support/chromium.ts";
import type { ShapedLink } from "../../tests/support/shaped_link.ts";
import { sleep } from "../../tests/support/sleep.ts";

/** The size of each stored value. */
export const VALUE_BYTES = 32_000;
const DATA = { prefix: "data/" };
/** A link collapses after this share of the data, and the measurement ends this much later. */
const COLLAPSE = { share: 0.25, durationMs: 20_000 };
const GET_PAUSE_MS = 200;
/** The writes beside a replica. A slower link gets half of its bandwidth. */
const WRITES = { bytesPerSecond: 2_500_000, durationMs: 15_000, intervalMs: 40, keyCount: 4 };

/** A checkout's client, and its member with `valueCount` values. */
export interface Subject {
  readonly source: URL;
  readonly api: typeof Client & typeof Replica;
  readonly clientUrl: string;
  /** A client beside the member. */
  readonly writer: Client.KvorumClient;
  readonly valueCount: number;
}

/** The results of one round, by unit. */
export type Figures = Record<string, number>;

/** Measures through `url`. Returns null if the case does not apply to the link. */
type Case = (subject: Subject, url: string, link: ShapedLink) => Promise<Figures | null>;

/** The cases by name. */
export const CASES: Readonly<Record<string, Case>> = {
  async watch(subject, url, link) {
    await using client = subject.api.connect(url);
    return await readHistory(subject, client, link);
  },
  async holder(subject, url, link) {
    await using client = subject.api.connect(url);
    return await underLock(subject, client, () => readHistory(subject, client, link));
  },
  async list({ api }, url, link) {
    if (canCollapse(link)) return null;
    await using client = api.connect(url);
    await client.get("other");
    return await timeToOpen(api.Live.follow(client, DATA, ({ size }) => size));
  },
  async replica({ api }, url, link) {
    if (canCollapse(link)) return null;
    return await timeToOpen(api.ReadReplica.open({ endpoints: [url], select: DATA }));
  },
  async lag(subject, url, link) {
    const prefix = crypto.randomUUID();
    await using replica = await subject.api.ReadReplica.open({
      endpoints: [url],
      select: { prefix },
    });
    return await measureLag(subject, replica, prefix, link);
  },
  async "holder-lag"(subject, url, link) {
    const prefix = crypto.randomUUID();
    await using replica = await subject.api.ReadReplica.open({
      endpoints: [url],
      select: { prefix },
    });
    await using client = subject.api.connect(() => replica.dial());
    return await underLock(subject, client, () => measureLag(subject, replica, prefix, link));
  },
  browser: (subject, url, link) =>
    link.shape.name === "ocean" ? openInBrowser(subject, url) : Promise.resolve(null),
};

function canCollapse({ shape }: ShapedLink): boolean {
  return shape.collapsedBytesPerSecond !== undefined;
}

/** A timeout counts as an infinite time. */
async function timeToOpen(opening: Promise<AsyncDisposable>): Promise<Figures> {
  const startMs = performance.now();
  try {
    await using _ = await opening;
    return { s: (performance.now() - startMs) / 1_000 };
  } catch (error) {
    if ((error as Client.KvorumError).code !== "DEADLINE_EXCEEDED") throw error;
    return { s: Infinity };
  }
}

async function underLock(
  { api }: Subject,
  client: Client.KvorumClient,
  run: () => Promise<Figures>,
): Promise<Figures> {
  let figures: Figures | undefined;
  await api.lock(client, crypto.randomUUID(), async ({ signal }) => {
    figures = { ...await run(), "locks lost": Number(signal.aborted) };
  }).catch((error) => {
    if (figures === undefined) throw error;
  });
  return figures!;
}

/** Reads the history beside gets. On a link that collapses, the rate is that until the collapse. */
async function readHistory(
  { valueCount }: Subject,
  client: Client.KvorumClient,
  link: ShapedLink,
): Promise<Figures> {
  await client.get("other");
  const startMs = performance.now();
  const watch = client.watch(DATA, { startRevision: 1 });
  const measuredCount = Math.floor(valueCount * (canCollapse(link) ? COLLAPSE.share : 1));
  let rate = 0;
  const reading = (async () => {
    let count = 0;
    for await (const _ of watch) {
      if (++count !== measuredCount) continue;
      rate = count * VALUE_BYTES / 1_000 / (performance.now() - startMs);
      link.collapse();
      setTimeout(() => watch.close(), canCollapse(link) ? COLLAPSE.durationMs : 0);
    }
    return true;
  })();
  let slowestMs = 0;
  while (!await Promise.race([reading, sleep(GET_PAUSE_MS)])) {
    const sentMs = performance.now();
    await client.get("other", { deadlineMs: 60_000 });
    slowestMs = Math.max(slowestMs, performance.now() - sentMs);
  }
  return { "MB/s": rate, "s for the slowest get": slowestMs / 1_000 };
}

/** Writes at a steady rate, and returns how long the replica has lacked a write at the end. */
async function measureLag(
  { writer }: Subject,
  replica: Replica.ReadReplica,
  prefix: string,
  link: ShapedLink,
): Promise<Figures> {
  const bytesPerSecond = Math.min(WRITES.bytesPerSecond, link.shape.bytesPerSecond / 2);
  const startMs = performance.now();
  const value = new Uint8Array(bytesPerSecond * WRITES.intervalMs / 1_000 / WRITES.keyCount);
  const puts = Array.from({ length: WRITES.keyCount }, (_, i) => op.put(`${prefix}/${i}`, value));
  const written = [];
  for (let atMs = 0; atMs < WRITES.durationMs; atMs += WRITES.intervalMs) {
    const earlyMs = startMs + atMs - performance.now();
    if (earlyMs > 0) await sleep(earlyMs);
    if (atMs > COLLAPSE.share * WRITES.durationMs) link.collapse();
    const { revision } = await writer.txn().do(...puts).commit();
    written.push({ revision, atMs: performance.now() });
  }
  const missing = written.find(({ revision }) => revision > replica.status.revision);
  return {
    "s of lag": missing === undefined ? 0 : (performance.now() - missing.atMs) / 1_000,
    "s of writing": (performance.now() - startMs) / 1_000,
    "s of reported age": replica.status.ageMs / 1_000,
  };
}

async function openInBrowser({ source }: Subject, url: string): Promise<Figures> {
  const config = new URL("../deno.json", source);
  const { exports } = JSON.parse(Deno.readTextFileSync(config));
  await using stack = new AsyncDisposableStack();
  const site = stack.use(
    await Site.open({
      "/page.js": new URL(exports["./browser"], config),
      "/worker.js": new URL("host/browser/worker.ts", source),
    }),
  );
  const profile = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(profile, { recursive: true }));
  const chromium = stack.adopt(await ChromiumPage.open(profile, site.url), (it) => it.close());
  const options = { worker: "/worker.js", endpoints: [url], select: DATA };
  const tookMs = await chromium.page.evaluate<number>(`import("/page.js").then(async (library) => {
    const startMs = performance.now();
    await library.openBrowserReplica(${JSON.stringify(options)});
    return performance.now() - startMs;
  })`);
  return { s: tookMs / 1_000 };
}
