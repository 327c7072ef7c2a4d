import { assert, assertEquals, assertRejects } from "@std/assert";
import { SeededPrng } from "../../../src/base/prng.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { KeyFileError, parseKeyFile } from "../../../src/client/admin/key_file.ts";
import { EncodingError } from "../../../src/platform/text_file.ts";
import { checkKeyFile, piecesOf } from "../../../src/server/cli/keys/key_file_reader.ts";
import { SEED } from "../../support/seed.ts";

const keys = [
  { key: "a1", value: '},{"\\' },
  { key: "a2", value: { base64: "/w==" } },
  { key: "a3", value: "größer 🙂", ttlSeconds: 5 },
  { value: "]}", key: "a4" },
  { key: "a5", value: "" },
];

/** The parsed file, or the message of its error. */
async function outcomeOf(parse) {
  try {
    return await parse();
  } catch (error) {
    if (!(error instanceof KeyFileError || error instanceof EncodingError)) throw error;
    return error.message;
  }
}

async function parseInChunks(bytes: Uint8Array, size: number) {
  function* read() {
    for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
  }
  const { prefix } = await checkKeyFile(read);
  return { prefix, entries: (await Array.fromAsync(piecesOf(read))).flatMap((it) => it.entries) };
}

Deno.test("a file gives the same entries or the same error in pieces as it does whole", async () => {
  const prng = new SeededPrng(SEED);
  const files = [{ prefix: "a", keys }, { keys, prefix: "a" }]
    .flatMap((file) => [JSON.stringify(file), JSON.stringify(file, null, 1)]).map(encodeUtf8);
  const edits = encodeUtf8('{}[],"\\ \n1b');
  for (let round = 0; round < 1_000; round++) {
    const bytes = files[round % files.length].slice();
    if (round >= files.length) {
      bytes[prng.between(0, bytes.length - 1)] = edits[round % edits.length];
    }
    const whole = await outcomeOf(() => parseKeyFile(bytes));
    const pieces = await outcomeOf(() => parseInChunks(bytes, prng.between(2, 80)));
    // Of two faults that one edit causes, either may be reported, but a position must be the same.
    const mayDiffer = [whole, pieces].every((it) => typeof it === "string") &&
      !/^line/.test(pieces);
    if (!mayDiffer) assertEquals(pieces, whole, new TextDecoder().decode(bytes));
  }
});

Deno.test("checkKeyFile() compares keys across pieces, and with a prefix that follows them", async () => {
  const errorOf = (file) => outcomeOf(() => parseInChunks(encodeUtf8(JSON.stringify(file)), 16));
  assertEquals(
    await errorOf({ keys: [...keys, keys[1]] }),
    "entry 6: the key repeats that of entry 2",
  );
  assertEquals(
    await errorOf({ keys: [...keys, { key: "a6" }] }),
    'entry 6: "value" is missing',
  );
  assertEquals(
    await errorOf({ keys, prefix: "a1" }),
    'entry 2: the key does not start with the file\'s "prefix"',
  );
});

Deno.test("piecesOf() yields each entry before it reads far beyond it", async () => {
  let readCount = 0;
  function* read() {
    yield encodeUtf8('{"keys":[');
    for (; readCount < 1_000; readCount++) yield encodeUtf8(`{"key":"${readCount}","value":""},`);
    yield encodeUtf8('{"key":"last","value":""}]}');
  }
  let count = 0;
  for await (const { entries } of piecesOf(read)) {
    assert(readCount - count <= 1);
    count += entries.length;
  }
  assertEquals(count, 1_001);
});

Deno.test("checkKeyFile() stops reading at a value that no server accepts", async () => {
  let readMib = 0;
  function* read() {
    yield encodeUtf8('{"prefix":"","keys":[{"key":"a","value":""},{"key":"b","value":"');
    for (; readMib < 100; readMib++) yield new Uint8Array(1_048_576).fill(97);
    yield encodeUtf8('"}]}');
  }
  assertEquals(
    [await outcomeOf(() => checkKeyFile(read)), readMib],
    ["entry 2 exceeds the largest request (33554432 bytes), or lacks its closing quote", 42],
  );
});

Deno.test("an endless input that is no key file is rejected by its start", async () => {
  const cases = [
    ["", "\0", "not valid UTF-8 text"],
    ["", "a line of a log\n", "line 1, column 1: expected a value"],
    ["", '"name","a long description of this row"\n', "column 7: expected the end of the text"],
    ["[", "1,", 'the next entry of a "keys" array'],
    ['{"keys":[{"key":"a","value":""},{"key":"b","value":""}', "?", 'column 55: expected ","'],
  ];
  for (const [start, unit, expected] of cases) {
    const endless = function* () {
      yield encodeUtf8(start + unit.repeat(2));
      for (let i = 0; i < 20; i++) yield encodeUtf8(unit.repeat(10_000));
      throw new Error("read too far");
    };
    await assertRejects(() => checkKeyFile(endless), Error, expected);
  }
});
