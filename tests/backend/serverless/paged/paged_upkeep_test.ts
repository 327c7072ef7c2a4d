import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import {
  asRequestError,
  DatabaseRejectedError,
  RequestRejectedError,
  StoreDataError,
} from "../../../../src/backend/serverless/errors.ts";
import { importBackup } from "../../../../src/backend/serverless/paged/paged_machines.ts";
import { PagedEngine } from "../../../../src/backend/serverless/paged/paged_engine.ts";
import { PagedMachine } from "../../../../src/core/state_machine/paged/paged_machine.ts";
import { MemoryPages } from "../../../core/mvcc/paged/memory_pages.ts";
import { fileOf, ORIGIN } from "../../../core/state_machine/paged/paged_harness.ts";
import { turn } from "../../../support/until.ts";

/** A machine with three slices of compaction to do, each of which makes a checkpoint due. */
function setUp(save) {
  const steps = [];
  let slicesLeft = 3;
  const machine = {
    journals: { usedBytes: 0, budgetBytes: 0 },
    store: { revision: 1 },
    needsCheckpoint: false,
    compactionBlockedBy: null,
    get isCompacting() {
      return slicesLeft > 0;
    },
    defragment() {},
    compactSlice() {
      steps.push("slice");
      machine.needsCheckpoint = true;
      return --slicesLeft === 0;
    },
  };
  const finish = async (step) => {
    do await null; while (step() === null);
  };
  const saveNow = () => {
    assert(steps.push("save") < 20, "The upkeep does not stop");
    return save(machine, steps) ?? null;
  };
  const fail = (error) => steps.push(error.message);
  const upkeep = new PagedEngine(
    machine,
    { policy: {}, reserve: () => true },
    { slices: { finish }, saveNow, saveSoon() {}, fail },
  );
  return { upkeep, steps, machine };
}

const saved = (machine) => void (machine.needsCheckpoint = false);
const ALL_STEPS = ["slice", "save", "slice", "save", "slice", "save"];

Deno.test("PagedEngine runs once at a time, and takes each checkpoint as it becomes due", async () => {
  const { upkeep, steps, machine } = setUp(saved);
  upkeep.afterEntry();
  upkeep.afterEntry();
  await turn();
  upkeep.afterEntry();
  assertEquals(steps.splice(0), ALL_STEPS);
  machine.needsCheckpoint = true;
  upkeep.afterEntry();
  await turn();
  assertEquals(steps, ["save"]);
});

Deno.test("PagedEngine stops compacting after a failed checkpoint, and resumes when woken", async () => {
  const failure = { error: new Error("full") };
  const { upkeep, steps } = setUp((it, { length }) => length === 2 ? failure : saved(it));
  await assertRejects(() => upkeep.defragment(), Error, "full");
  assertEquals(steps, ["slice", "save"]);
  await upkeep.defragment();
  assertEquals(steps.slice(2), ALL_STEPS.slice(1));
});

Deno.test("PagedEngine repeats a checkpoint that stays due only after a new write", async () => {
  const { upkeep, steps } = setUp((machine, { length }) => {
    if (length < 6) saved(machine);
    if (length === 6) machine.store.revision++;
  });
  await upkeep.defragment();
  assertEquals(steps, [...ALL_STEPS, "save"]);
});

Deno.test("PagedEngine fails the store if compaction throws", async () => {
  const { upkeep, steps, machine } = setUp(saved);
  machine.compactSlice = () => assert(false, "corrupt");
  await assertRejects(() => upkeep.defragment(), Error, "corrupt");
  assertEquals(steps, ["corrupt"]);
});

Deno.test("PagedEngine does not report a committed entry as rejected if its pages fail", () => {
  const { upkeep, machine } = setUp(saved);
  machine.apply = () => {
    throw new DatabaseRejectedError("the storage is full");
  };
  const error = assertThrows(() => upkeep.apply(new Uint8Array(0), 7), Error, "storage is full");
  assert(!(asRequestError(error) instanceof RequestRejectedError));
});

Deno.test("importBackup() lets other tasks run, and blames the backup only for its own faults", async () => {
  const file = fileOf(PagedMachine.create({ medium: new MemoryPages() }).beginBackup(ORIGIN));
  let pauseCount = 0;
  const clock = { after: (_delayMs, fn) => (pauseCount++, fn()) };
  const load = (chunks) => importBackup(chunks, { medium: new MemoryPages() }, clock);
  await load(Array.from(file, (byte) => Uint8Array.of(byte)));
  assert(pauseCount >= Math.floor(file.length / 8) && pauseCount < file.length / 2);
  await assertRejects(() => load([file.subarray(0, 40)]), StoreDataError);
  const broken = new ReadableStream({ pull: (it) => it.error(new RangeError("upload")) });
  await assertRejects(() => load(broken), RangeError, "upload");
});
