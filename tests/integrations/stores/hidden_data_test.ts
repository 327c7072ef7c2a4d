/**
 * Runs random updates through a schema that hides data. No edit reads that data, so the same
 * function on the raw JSON gives the right result.
 */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { z } from "../../support/packages/zod.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { toBytes, toText } from "../../../src/client/data.ts";
import { transformOf } from "../../../src/integrations/stores/stored_form/encoders.ts";
import { SEED } from "../../support/seed.ts";

const Task = z.object({
  id: z.number(),
  label: z.string().trim(),
  state: z.enum(["open", "done"]).catch("open"),
  owner: z.object({ name: z.string() }),
});
const Plan = z.object({ name: z.string(), now: z.array(Task), next: z.array(Task) });

const inList = (edit) => (plan, at, other) => ({ ...plan, now: edit(plan.now, at, other) });
const inTask = (edit) => inList((tasks, at) => tasks.with(at, edit(tasks[at])));

/** The edits that are never refused. */
const EDITS = {
  rename: (plan) => ({ ...plan, name: "renamed" }),
  finish: inTask((task) => ({ ...task, state: "done" })),
  relabel: inTask(({ label: _, ...rest }) => ({ ...rest, label: "relabelled" })),
  renameOwner: inTask((task) => ({ ...task, owner: { ...task.owner, name: "Bo" } })),
  editInPlace: (plan, at) => (plan.now[at].id += 100, plan),
  shareOwner: inList((all, at, other) => all.with(at, { ...all[at], owner: all[other].owner })),
  renumber: inList((tasks) => tasks.map((task, id) => ({ ...task, id }))),
  sort: inList((tasks) => tasks.toSorted((a, b) => b.id - a.id)),
  remove: inList((tasks, at) => tasks.toSpliced(at, 1)),
  duplicate: inList((tasks, at) => [...tasks, { ...tasks[at], id: 50 }]),
  move: (plan, at) => ({ ...plan, now: plan.now.toSpliced(at, 1), next: [plan.now[at]] }),
};

/**
 * An assigned fallback may come from a draft, a new task may be a rebuilt one, and two merged tasks
 * may hide different values in a field.
 */
const DOUBTFUL_EDITS = {
  reopen: inTask((task) => ({ ...task, state: "open" })),
  add: inList((all) => [{ id: 60, label: "new", state: "done", owner: { name: "Cy" } }, ...all]),
  merge: inList((all, at, other) => all.with(at, { ...all[at], ...all[other] })),
  mergeInPlace: (plan, at, other) => (Object.assign(plan.now[at], plan.now[other]), plan),
};

const ALL_EDITS = { ...EDITS, ...DOUBTFUL_EDITS };
const COPIES = {
  nothing: (plan) => plan,
  structuredClone,
  JSON: (plan) => JSON.parse(JSON.stringify(plan)),
};

function randomPlan(prng: SeededPrng): object {
  const hidden = (name: string, id: number) => prng.chance(0.3) ? { [name]: `${name} ${id}` } : {};
  const taskOf = (_: unknown, id: number) => ({
    id,
    label: prng.chance(0.3) ? ` task ${id} ` : "task",
    state: ["open", "done", `paused ${id}`][prng.between(0, 3)],
    owner: { name: "Al", ...hidden("email", id) },
    ...hidden("note", id),
    ...hidden("color", id),
  });
  return { name: "plan", now: Array.from({ length: 5 }, taskOf), next: [], ...hidden("team", 0) };
}

for (const [copyName, copy] of Object.entries(COPIES)) {
  Deno.test(`update() equals its function on the raw JSON, if that copies by ${copyName}`, () => {
    const prng = new SeededPrng(SEED);
    const names = Object.keys(ALL_EDITS);
    const randomStep = () => ({
      name: names[prng.between(0, names.length)],
      at: prng.between(0, 3),
      other: prng.between(0, 3),
    });
    let doubtfulStoredCount = 0;
    for (let round = 0; round < 100; round++) {
      const before = JSON.stringify(randomPlan(prng));
      const steps = Array.from({ length: prng.between(1, 4) }, randomStep);
      const change = (plan) =>
        steps.reduce((it, { name, at, other }) => ALL_EDITS[name](it, at, other), copy(plan));
      const isDoubtful = steps.some(({ name }) => name in DOUBTFUL_EDITS);
      const story = `${JSON.stringify(steps)} on ${before}`;
      let stored;
      try {
        stored = JSON.parse(toText(transformOf(change, Plan)(toBytes(before))));
      } catch (error) {
        assert(isDoubtful, `${error.message}: ${story}`);
        assertStringIncludes(error.message, "stored data", story);
        continue;
      }
      assertEquals(stored, change(JSON.parse(before)), story);
      if (isDoubtful) doubtfulStoredCount++;
    }
    assert(doubtfulStoredCount > 0);
  });
}
