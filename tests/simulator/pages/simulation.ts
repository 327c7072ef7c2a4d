/**
 * Several users edit the same keys through stores, on `connect` and on replicas, over the grid of
 * links. Links fall silent, connections break, and the leader dies.
 */
import { equal } from "@std/assert";
import { Findings } from "../../chaos/environment.ts";
import { LINK_GRID } from "../../support/link_grid.ts";
import { outcomeOf, type Simulator } from "../../sweep/simulator.ts";
import { Rig } from "../endurance/rig.ts";
import { connectThroughReplica, LOG, Page, SHARED } from "./page.ts";
import { typeThroughFaults } from "./typist.ts";

const USERS = ["ann", "bob", "eve"];
const WRITES_PER_USER = 30;
const KINDS = ["update", "update", "updateEntry", "set", "set", "remove", "put", "delete"];
/** The longer ones outlast a write's deadline. */
const OUTAGES_MS = [500, 2_000, 12_000, 18_000];

/** The optimistic writes of pages. */
export const PAGES: Simulator = {
  requiredEvents: [
    ...KINDS.map((kind) => `${kind} stored`),
    "update failed",
    "direct writes behind edits",
    "OutcomeUnknownError",
    "writes through namespaces",
    "typing after a loss",
    "typing past a deadline",
    "failovers",
    "replicas",
  ],
  run: async (seed) => outcomeOf(await simulatePages(seed)),
};

const pick = (prng, list) => list[prng.between(0, list.length)];
const sleep = (clock, ms) => new Promise((resolve) => clock.after(ms, resolve));

async function simulatePages(seed) {
  const [rig, findings, resources] = [new Rig(seed), new Findings(), new AsyncDisposableStack()];
  const { prng } = rig;
  await rig.start();
  const pages = [];
  for (const user of USERS.slice(0, prng.between(2, 4))) {
    const link = pick(prng, LINK_GRID);
    const isReplica = prng.chance(0.5);
    if (isReplica) findings.count("replicas");
    const client = isReplica
      ? await rig.finish("a replica", 20_000, connectThroughReplica(rig.routeOver(link), resources))
      : rig.connect(link);
    pages.push(resources.use(new Page(user, client, findings)));
  }
  const editing = pages.map((page) => edit(page, prng.fork(page.user)));
  editing.push(...pages.map((page) => typeThroughFaults(page, prng.next() * 8_000)));
  await rig.finish("the users", 300_000, Promise.all([...editing, disturb(rig, pages, findings)]));
  await rig.until("the writes to end", 60_000, () => pages.every((page) => page.isSettled));
  // A write with an unknown outcome may still be on its way.
  await rig.pass(1_000);

  const history = await rig.finish("the history", 30_000, readHistory(rig.connect()));
  const stored = (key) => history.get(key)?.at(-1) ?? null;
  const writes = pages.flatMap((page) => page.writes);
  for (const [key, own] of Map.groupBy(writes, ({ key }) => key)) {
    checkKey(key, history.get(key) ?? [], own, findings);
  }
  const agrees = (page) =>
    [...page.stores.keys()].every((key) => equal(page.shown(key), [stored(key), stored(key)]));
  await rig.until("the views to agree with the store", 30_000, () => pages.every(agrees));
  await rig.finish("the pages to close", 10_000, resources.disposeAsync());
  await rig.close();
  return findings;
}

async function edit(page, prng) {
  for (let count = 0; count < WRITES_PER_USER; count++) {
    const key = pick(prng, [LOG, SHARED, page.ownKey]);
    await page.write(key === LOG ? "update" : pick(prng, KINDS), key, pick(prng, [0, 0, 1, 2]));
    await sleep(page.client.clock, prng.next() * pick(prng, [5, 100, 600]));
  }
}

async function disturb(rig, pages, findings) {
  const prng = rig.prng.fork("faults");
  const { clock } = pages[0].client;
  const faults = [
    () => rig.dropConnections(),
    () => rig.isCollapsed = true,
    () => {
      rig.cluster.leader()?.crash(pick(prng, ["process", "power"]));
      findings.count("failovers");
    },
    async () => {
      // The rig numbers the machines of clients downwards from -1.
      const machine = -BigInt(prng.between(0, pages.length) + 1);
      const losesRequests = prng.chance(0.5);
      rig.isCut = (from, to) => to === machine || losesRequests && from === machine;
      await sleep(clock, pick(prng, OUTAGES_MS));
      rig.isCut = () => false;
    },
  ];
  const chosen = faults.filter(() => prng.chance(0.7));
  await Promise.all(chosen.map((fault) => sleep(clock, prng.next() * 4_000).then(fault)));
}

/** Every value that each key has had, with null for a delete. */
async function readHistory(client) {
  const history = new Map();
  const { revision: last } = await client.put("p/end", "[]");
  for await (const { revision, events } of client.watch({ prefix: "p/" }, { startRevision: 1 })) {
    for (const { type, kv } of events) {
      history.set(kv.name, [...history.get(kv.name) ?? [], type === "put" ? kv.json() : null]);
    }
    if (revision === last) return history;
  }
}

function checkKey(key, values, writes, findings) {
  const report = (text) => findings.report(`${key}: ${text}, in ${JSON.stringify(values)}`);
  const byTag = new Map(writes.map((write) => [write.tag, write]));
  const applied = new Set();
  const lastNumbers = new Map();
  let before = [];
  for (const tags of values.map((it) => it ?? [])) {
    const isExtension = before.every((tag, at) => tags[at] === tag);
    if (key === LOG && !isExtension) report("an update is undone");
    if (byTag.get(tags[0])?.kind === "updateEntry") report(`${tags[0]} restores a deleted entry`);
    for (const tag of tags.slice(isExtension ? before.length : 0)) {
      const { user, number } = byTag.get(tag);
      if (applied.has(tag)) report(`${tag} takes effect twice`);
      if (number < lastNumbers.get(user)) report(`${tag} follows a later write`);
      applied.add(tag);
      lastNumbers.set(user, number);
    }
    before = tags;
  }
  const deletes = ({ kind }) => kind === "remove" || kind === "delete";
  for (const write of writes.filter((it) => it.isStored && !it.mayBeReplaced && !deletes(it))) {
    if (!applied.has(write.tag)) report(`${write.tag} is lost`);
  }
  const last = writes.at(-1);
  if (key === LOG || key === SHARED || !last.isStored) return;
  if (before.at(-1) !== (deletes(last) ? undefined : last.tag)) report(`${last.tag} is undone`);
}
