import { assertEquals, assertThrows } from "@std/assert";
import { CommandError } from "../../../src/base/command_error.ts";
import {
  booleanFlag,
  describeFlag,
  durationFlag,
  environmentName,
  type FlagSpec,
  numberFlag,
  parseFlags,
  textFlag,
} from "../../../src/server/flags/flags.ts";
import { parseDurationMs } from "../../../src/server/flags/values.ts";

const SPECS: FlagSpec[] = [
  textFlag("data-dir", "", "here"),
  numberFlag("port", "", 2_379, { least: 1, most: 65_535 }),
  numberFlag("streams", "No 0.", 7, { zero: 99 }),
  durationFlag("pause", "How long.", "1m", { least: 100, zero: 60_000 }),
  durationFlag("check", "", "1m", { least: 1_000 }),
  booleanFlag("fast", ""),
];

Deno.test("parseFlags() accepts every flag syntax that etcd does", () => {
  for (
    const args of [
      ["--port", "1"],
      ["--port=1"],
      ["-port", "1"],
      ["-port=1"],
      ["--port=9", "--port=1"],
    ]
  ) {
    assertEquals(parseFlags(SPECS, args).number("port"), 1, args.join(" "));
  }
  assertEquals(parseFlags(SPECS, ["--fast"]).boolean("fast"), true);
  assertEquals(parseFlags(SPECS, ["--fast=false"]).boolean("fast"), false);
  assertEquals(parseFlags(SPECS, ["--fast=1"]).boolean("fast"), true);
  assertEquals(parseFlags(SPECS, ["--data-dir=a=b"]).get("data-dir"), "a=b");
  assertEquals(parseFlags(SPECS, []).get("data-dir"), "here");
});

Deno.test("parseFlags() falls back to the environment", () => {
  const environment = (name: string) =>
    ({ ETCD_PORT: "7", ETCD_DATA_DIR: "there", ETCD_STREAMS: "" })[name];
  const flags = parseFlags(SPECS, ["--port", "8"], environment);
  assertEquals(flags.number("port"), 8);
  assertEquals(flags.get("data-dir"), "there");
  assertEquals([flags.isGiven("data-dir"), flags.isGiven("streams")], [true, false]);
  assertEquals(environmentName("initial-cluster-state"), "ETCD_INITIAL_CLUSTER_STATE");
});

Deno.test("parseFlags() clamps numbers and durations to their bounds", () => {
  const flags = parseFlags(SPECS, ["--pause=1ns", "--check=1000h", "--streams=0"]);
  assertEquals([flags.durationMs("pause"), flags.durationMs("check")], [100, 2 ** 31 - 1]);
  assertEquals(flags.number("streams"), 99);
  const msg = "duration out of range; using the nearest limit";
  assertEquals(flags.clamped, [
    { msg, flag: "pause", given: "1ns", using: "100ms" },
    { msg, flag: "check", given: "1000h", using: "596h31m23s647ms" },
  ]);
  assertEquals(parseFlags(SPECS, ["--pause=0"]).durationMs("pause"), 60_000);
  assertEquals(parseFlags(SPECS, []).clamped, []);
  const lines = SPECS.slice(1, 4).map(describeFlag);
  assertEquals(lines, [" From 1 to 65535.", "No 0.", "How long. At least 100ms."]);
});

Deno.test("parseFlags() explains an invalid flag and suggests a fix", () => {
  const cases: [string[], string][] = [
    [["--data", "x"], "Unknown flag --data: did you mean --data-dir? See --help"],
    [["--port-range", "9"], "Unknown flag --port-range: did you mean --port? See --help"],
    [["--straems=secret"], "Unknown flag --straems: did you mean --streams? See --help"],
    [["--zebra"], "Unknown flag --zebra: see --help"],
    [["stray"], 'Unexpected argument "stray": see --help'],
    [["--port"], "Flag --port needs a value: --port VALUE"],
    [["--port", "x"], '--port must be a whole number: it is "x"'],
    [["--port=8MB"], '--port must be a whole number: it is "8MB"'],
    [["--port=-1"], "--port must be from 1 to 65535: it is -1"],
    [["--port=0"], "--port must be from 1 to 65535: it is 0"],
    [["--port=18446744073709551616"], "--port must be from 1 to 65535: it is 18446744073709551616"],
    [["--streams=-1"], "--streams must be at least 0: it is -1"],
    [["--pause=5"], '--pause must be a duration like 10s: it is "5"'],
    [["--check=0s"], "--check must be at least 1s: it is 0s"],
    [["--fast=maybe"], '--fast must be true or false: it is "maybe"'],
  ];
  for (const [args, message] of cases) {
    const error = assertThrows(() => parseFlags(SPECS, args), CommandError);
    assertEquals(error.message, message);
  }
  const error = assertThrows(() => parseFlags(SPECS, [], () => "x"), CommandError);
  assertEquals(error.message, 'ETCD_PORT must be a whole number: it is "x"');
});

Deno.test("parseDurationMs() reads Go's durations", () => {
  const cases: [string, number | null][] = [
    ["0", 0],
    ["0s", 0],
    ["500ms", 500],
    ["1h30m", 5_400_000],
    ["1.5h", 5_400_000],
    [".5s", 500],
    ["3μs", 0.003],
    ["2m10s5ms", 130_005],
    ["10", null],
    ["", null],
    ["1 h", null],
    ["-1s", null],
    ["1d", null],
  ];
  for (const [text, expected] of cases) assertEquals(parseDurationMs(text), expected, text);
});

Deno.test("parseFlags() accepts Go's and YAML's spellings of numbers and booleans", () => {
  const read = (name: string, text: string) =>
    parseFlags(SPECS, [`--${name}=${text}`]).number(name);
  for (
    const text of ["16", "+16", "0x10", "0X1_0", "020", "0o20", "0b10000", "1_6", "1.6e+1", "16\r"]
  ) {
    assertEquals(read("port", text), 16, text);
  }
  for (const text of ["", "1.5", "1_", "0x", "1e999", "Infinity", "1-2"]) {
    assertThrows(() => read("port", text), CommandError, "whole number");
  }
  assertEquals(["T", "TRUE", "yes", "On", "F", "no", "off"].map((text) => read("fast", text)), [
    1,
    1,
    1,
    1,
    0,
    0,
    0,
  ]);
  assertEquals(read("pause", "+1.5s"), 1_500);
});
