/**
 * Watches, lists and read replicas over each link of the grid, through a TCP proxy to one member.
 *
 * deno task bench links [--against CHECKOUT,…] [--rounds N] [--links NAME,…] [--only CASE,…]
 *
 * `--against` adds the server and the client of other checkouts. The cases are `watch`, `holder`,
 * `list`, `replica`, `lag`, `holder-lag` and `browser`.
 *
 * There are five links: `regions` and `ocean` (200 Mbit/s, with round trips of 80 and 150 ms), a
 * branch office (5 Mbit/s, 80 ms), a phone (0.8 Mbit/s, 100 ms), and one that collapses from 200 to
 * 0.8 Mbit/s (100 ms). Each release has its own member, which runs from its source on Deno and
 * stores in memory. Its own client reaches it through a TCP proxy with the link's delay and
 * bandwidth, and without packet loss. The data are values of 32 kB: 24 MB, or as much as the link
 * carries in 20 s. A get follows 200 ms after the previous one, with a deadline of 60 s. The last
 * link collapses after a quarter of the data or of the writes, and a watch then reads for 20 s
 * more. The lag of a replica is the time since the first write that it lacks was acknowledged. The
 * writes must take 15 s, or the machine was too slow for the result to count.
 */
import { pathToFileURL } from "node:url";
import { connect, FetchTransport } from "../src/client/mod.ts";
import { ROOT } from "../tests/support/built_once.ts";
import { type GridLink, LINK_GRID } from "../tests/support/link_grid.ts";
import { LocalCluster } from "../tests/support/local_cluster.ts";
import { ShapedLink } from "../tests/support/shaped_link.ts";
import { TcpProxy } from "../tests/support/tcp_proxy.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { CASES, type Figures, type Subject, VALUE_BYTES } from "./support/link_cases.ts";
import { serverOf } from "./support/load_process.ts";
import { median } from "./support/median.ts";

const DATA_BYTES_MAX = 24_000_000;
/** On a slower link, the data takes this long. */
const DATA_SECONDS = 20;
const WRITERS = 8;
const MEMBER_FLAGS = ["--storage", "memory", "--cors", "*"];

function valueCountOf({ bytesPerSecond }: GridLink): number {
  return Math.floor(Math.min(DATA_BYTES_MAX, DATA_SECONDS * bytesPerSecond) / VALUE_BYTES);
}

async function start(root: string, shape: GridLink, stack: AsyncDisposableStack): Promise<Subject> {
  const cluster = stack.use(new LocalCluster(1, MEMBER_FLAGS, serverOf(root)));
  await cluster.start();
  const [{ clientUrl }] = cluster.members;
  // Deno's WebSocket client sends a large put in many small messages, which would load the machine.
  const writer = stack.use(
    connect([], { transport: new FetchTransport([clientUrl]), deadlineMs: 60_000 }),
  );
  const valueCount = valueCountOf(shape);
  const value = new Uint8Array(VALUE_BYTES);
  await Promise.all(Array.from({ length: WRITERS }, async (_, first) => {
    for (let i = first; i < valueCount; i += WRITERS) await writer.put(`data/${i}`, value);
  }));
  const source = pathToFileURL(`${root}/src/`);
  const api = {
    ...await import(`${source}client/mod.ts`),
    ...await import(`${source}host/read_replica/mod.ts`),
  };
  return { source, api, clientUrl, writer, valueCount };
}

async function measure(name: string, subject: Subject, shape: GridLink): Promise<Figures | null> {
  const link = new ShapedLink(shape);
  await using proxy = new TcpProxy(subject.clientUrl, link);
  return await CASES[name](subject, proxy.url, link);
}

function summaryOf(rounds: readonly Figures[]): string {
  return Object.keys(rounds[0]).map((unit) => {
    const values = rounds.map((figures) => figures[unit]);
    const [middle, lowest, highest] = [median(values), Math.min(...values), Math.max(...values)]
      .map((value) => Number(value.toPrecision(3)));
    return `${middle} (${lowest} to ${highest}) ${unit}`;
  }).join("; ");
}

const listOf = (name: string, all: string[]) => flag(name, all.join()).split(",").filter(Boolean);
const roots = [...listOf("against", []), ROOT];
const linkNames = listOf("links", LINK_GRID.map(({ name }) => name));
for (const shape of LINK_GRID.filter(({ name }) => linkNames.includes(name))) {
  await using stack = new AsyncDisposableStack();
  const subjects: Subject[] = [];
  for (const root of roots) subjects.push(await start(root, shape, stack));
  for (const name of listOf("only", Object.keys(CASES))) {
    const results: Figures[][] = roots.map(() => []);
    for (let round = 0; round < Number(flag("rounds", "3")); round++) {
      const runs = subjects.map((subject, i) => async () => {
        const figures = await measure(name, subject, shape);
        if (figures !== null) results[i].push(figures);
      });
      // Slow links leave the processor idle, so their subjects run together, on a link each.
      const isSlow = (shape.collapsedBytesPerSecond ?? shape.bytesPerSecond) < 1e6;
      if (isSlow) await Promise.all(runs.map((run) => run()));
      else for (const run of runs) await run();
    }
    for (const [i, rounds] of results.entries()) {
      if (rounds.length > 0) say(`${shape.name}, ${name}, ${roots[i]}: ${summaryOf(rounds)}`);
    }
  }
}
