import { assert, assertEquals } from "@std/assert";
import { latin1 } from "../../../src/base/bytes.ts";
import { LEVEL } from "../../../src/base/level.ts";
import { footprintOfCommands } from "../../../src/core/state_machine/footprint.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { raiseLevelCommand } from "../../../src/core/state_machine/own_commands.ts";
import { op } from "../../../src/client/mod.ts";
import * as make from "./batches.ts";

const { applyAll, applyOne, contents, putText } = make;

const place = (operation, bytesAfter = 0, isValue = false) => ({ operation, bytesAfter, isValue });
const numbered = (puts, places = [place(0)], end = "900") => ({
  requestTxn: {
    compare: [],
    success: puts.map(([key, value]) => op.put(key, value).wire),
    failure: [],
    numbering: { end, places },
  },
});

function machineWith(...keys) {
  const machine = new Machine();
  applyAll(machine, raiseLevelCommand(LEVEL), ...keys.map((key) => putText(key, "old")));
  return machine;
}

const keyOf = (machine, value) =>
  Object.entries(contents(machine)).find(([, it]) => it === value)[0];

Deno.test("a numbered key follows the last key in its reach, whatever that key's shape", () => {
  for (
    const [stored, expected] of [
      [[], "q/100"],
      [["q/050", "q/900", "q/950", "r/500"], "q/100"],
      [["q/100"], "q/101"],
      [["q/200", "q/499"], "q/500"],
      [["q/499.retry"], "q/500"],
      [["q/4999999"], "q/500"],
      [["q/5"], "q/501"],
      [["q/5/sub"], "q/501"],
      [["q/501", "q/5x"], "q/600"],
      [["q/899"], "q/100"],
    ]
  ) {
    const machine = machineWith(...stored);
    applyOne(machine, make.countingTxn({ success: [numbered([["q/100", "new"]])] }));
    assertEquals(keyOf(machine, "new"), expected, `after ${stored}`);
  }
});

Deno.test("all places get the number, and one transaction's numbers ascend", () => {
  const machine = machineWith("q/300");
  const places = [place(0), place(1, 2), place(2, 1, true)];
  const success = [
    numbered([["q/200", "200"], ["data/200/0", "a"], ["ids/200", "200."]], places),
    numbered([["q/100", "b"]]),
    numbered([["r/100", "c"]]),
  ];
  applyOne(machine, make.countingTxn({ success }));
  assertEquals(contents(machine), {
    "q/300": "old",
    "q/301": "200",
    "data/301/0": "a",
    "ids/200": "301.",
    "q/302": "b",
    "r/303": "c",
  });
});

Deno.test("the kinds of earlier levels ignore a numbering, as earlier releases do", () => {
  for (const txn of [make.txn, make.extendedTxn]) {
    const machine = machineWith("q/300");
    applyOne(machine, txn({ success: [numbered([["q/100", "new"]])] }));
    assertEquals(keyOf(machine, "new"), "q/100");
  }
});

Deno.test("a numbering that does not match its puts is refused, and writes nothing", () => {
  const puts = [["q/111111", "111"], ["r/222", ""]];
  for (
    const [places, end] of [
      [[]],
      [[place(2)]],
      [[place(0, 6)]],
      [[place(0, 4)]],
      [[place(0, 0, true)]],
      [[place(0), place(1)]],
      [[place(0), place(0, 1)]],
      [[place(0)], "111"],
      [[place(0)], "9x9"],
      [[place(0)], ""],
    ]
  ) {
    const machine = machineWith();
    const command = make.countingTxn({ success: [numbered(puts, places, end)] });
    assertEquals([applyOne(machine, command).reason, contents(machine)], ["invalid numbering", {}]);
  }
});

Deno.test("a retry gets the first result, although the level was raised in between", () => {
  const request = { success: [numbered([["q/100", "new"]])] };
  const identity = { client: 1n, sequence: 1 };
  for (const txn of [make.txn, make.extendedTxn]) {
    for (const [first, second] of [[txn, make.countingTxn], [make.countingTxn, txn]]) {
      const machine = machineWith("q/300");
      const result = applyOne(machine, first(request, identity));
      assertEquals(applyOne(machine, second(request, identity)), result);
      assertEquals([result.reason, Object.keys(contents(machine)).length], [null, 2]);
    }
  }
});

Deno.test("the footprint of a numbered key is the range within which it may move", () => {
  const command = make.countingTxn({ success: [numbered([["q/100", "new"]])] });
  const { ranges } = footprintOfCommands([command]);
  assert(
    ranges.some(({ key, rangeEnd }) => `${latin1(key)} ${latin1(rangeEnd)}` === "q/100 q/900"),
  );
});
