/**
 * Calls that are written from habit, or with an unset variable. One that would lose data or widen
 * access must do what was meant, fail before any change, or warn. A call without that risk must not
 * warn. A new export needs a row. Ask of each call and flag:
 *
 * - How would a user of Deno KV, Redis, etcd, BullMQ or Web Locks spell it?
 * - What if two fields are given, or a value is `undefined`, "" or "false"?
 * - What if a text, a number, a promise or a function stands where an object belongs?
 * - What if its result is dropped, or its function returns early or continues afterwards?
 * - Does a setting of another host mean nothing here? Is the default the wider choice?
 */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import denoJson from "../../deno.json" with { type: "json" };
import { op } from "../../mod.ts";
import { CommandError } from "../../src/base/command_error.ts";
import { withClient } from "../client/recipes/fixture.ts";
import { captureWarnings } from "../support/warnings.ts";
import { ACCESS_ROWS } from "./access_rows.ts";
import { everyFlag, FLAG_ROWS, HARMLESS_WHEN_EMPTY } from "./flag_rows.ts";
import { HOST_ROWS } from "./host_rows.ts";
import { KEY_ROWS } from "./key_rows.ts";
import { RECIPE_ROWS } from "./recipe_rows.ts";
import { KEYS, namesIn, type Row, SECRET, type Table } from "./row.ts";

const TABLE = { ...KEY_ROWS, ...RECIPE_ROWS, ...ACCESS_ROWS, ...HOST_ROWS };

/** Entry points that start a program when they load, or load only in the Workers runtime. */
const NOT_IMPORTED = /^\.\/(cli|browser\/worker.*|cloudflare(\/slim)?)$/;

function check([, run, { gives, leaves, warns, fails } = {}]: Row) {
  return withClient(async (fixture) => {
    const { client } = fixture;
    await client.txn().do(...KEYS.split(",").map((key) => op.put(key, "old"))).commit();
    using warnings = captureWarnings();
    const [outcome] = await Promise.allSettled([Promise.try(run, fixture)]);
    if (outcome.status === "fulfilled") {
      assertEquals(fails, undefined, "It did not fail");
      if (gives !== undefined) assertEquals(`${outcome.value}`, gives);
    } else {
      if (fails === undefined) throw outcome.reason;
      assertStringIncludes(outcome.reason.message, fails);
      assert(!Deno.inspect(outcome.reason).includes(SECRET), outcome.reason.message);
      leaves ??= KEYS;
    }
    if (leaves !== undefined) assertEquals(await namesIn(client), leaves);
    if (warns === undefined) assertEquals(warnings.lines, []);
    else assert(warnings.lines.length > 0, "It did not warn");
    for (const line of warnings.lines) {
      assertStringIncludes(line, warns);
      assert(!line.includes(SECRET), line);
    }
  });
}

async function checkAll(table: Table) {
  const problems = [];
  for (const [name, rows] of Object.entries(table)) {
    for (const row of typeof rows === "string" ? [] : rows) {
      await check(row).catch((error) => problems.push(`${name}, ${row[0]}: ${error}`));
    }
  }
  assert(problems.length === 0, problems.join("\n"));
}

Deno.test("habits with keys have their outcomes", () => checkAll(KEY_ROWS));
Deno.test("habits with recipes have their outcomes", () => checkAll(RECIPE_ROWS));
Deno.test("habits with access have their outcomes", () => checkAll(ACCESS_ROWS));
Deno.test("habits with hosts have their outcomes", () => checkAll(HOST_ROWS));
Deno.test("habits with flags have their outcomes", () => checkAll({ kvorum: FLAG_ROWS }));

Deno.test("the table of habits has every export, and no other name", async () => {
  const names = new Set(["KvorumObject"]);
  for (const [entry, path] of Object.entries(denoJson.exports)) {
    if (NOT_IMPORTED.test(entry)) continue;
    for (const name of Object.keys(await import(`../../${path}`))) names.add(name);
  }
  assertEquals(Object.keys(TABLE).sort(), [...names].sort());
});

Deno.test("every empty flag fails, warns or is listed as harmless", async () => {
  const silent = [];
  for (const { command, name, warnings } of everyFlag()) {
    if ([name, `${command} ${name}`].some((it) => HARMLESS_WHEN_EMPTY.includes(it))) continue;
    try {
      if ((await warnings()).length === 0) silent.push(`${command} --${name}`);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
    }
  }
  assertEquals(silent, []);
});
