import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { LocalMember } from "../../support/local_member.ts";
import { ServedMember } from "../../support/served_member.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { countToSkip } from "../../../src/core/mvcc/skipped_revisions.ts";
import { formatTable } from "../../../src/server/cli/io/output.ts";
import { CliRunner } from "./fake_terminal.ts";

/** The member's wall clock is a second after 09:00 for each revision. */
async function withCli(run: (cli: CliRunner, member: LocalMember) => Promise<void>): Promise<void> {
  const wallMs = () => Date.UTC(2027, 0, 31, 9, 0, member.machine.store.revision + 1);
  const member: LocalMember = new LocalMember({ ...PLATFORM_CLOCK, wallMs });
  await using served = new ServedMember(member);
  await run(new CliRunner(served.url), member);
}

async function breakFlags(cli: CliRunner): Promise<void> {
  for (const line of ["journal on f/", "put f/a on", "put f/a off", "put f/b new", "compact 4"]) {
    await cli.succeeds(line);
  }
}

Deno.test("kvorum journal turns journals on and off, and lists them", () =>
  withCli(async (cli) => {
    assertEquals(await cli.succeeds("journal on f/ --bytes 8192"), "The journal is on\n");
    assertEquals(await cli.succeeds("journal on f/"), "The journal was already on\n");
    assertMatch(
      await cli.succeeds("journal list"),
      /f\/ +0 B +8.2 kB +revision 1 \(2027-01-31T09:00:02/,
    );
    assertEquals(JSON.parse(await cli.succeeds("journal list --json")).journals, [
      {
        prefix: "f/",
        budgetBytes: 8192,
        usedBytes: 0,
        since: 1,
        sinceAt: "2027-01-31T09:00:02.000Z",
      },
    ]);
    assertStringIncludes(await cli.fails("journal on f/a"), "overlaps");
    assertStringIncludes(await cli.fails("journal on f/ --bytes 0"), "4096");
    assertStringIncludes(await cli.fails("journal off g/"), "no journal");
    assertStringIncludes(await cli.succeeds("journal off f/"), "erased");
    assertStringIncludes(await cli.fails("history f/ --prefix"), "kvorum journal on");
  }));

Deno.test("kvorum history shows the times of a key's and a prefix's changes past a compaction", () =>
  withCli(async (cli) => {
    await breakFlags(cli);
    assertEquals((await cli.succeeds("history f/a")).trim().split("\n"), [
      "REVISION  TIME                      BY  CHANGE  VALUE",
      "3         2027-01-31T09:00:03.000Z  -   put     off",
      "2         2027-01-31T09:00:02.000Z  -   put     on",
    ]);
    assertEquals((await cli.succeeds("history f/ --prefix --limit 2")).split("\n"), [
      "REVISION  TIME                      BY  CHANGE  KEY  BEFORE  AFTER",
      "4         2027-01-31T09:00:04.000Z  -   put     f/b  (none)  new",
      "3         2027-01-31T09:00:03.000Z  -   put     f/a  on      off",
      "Older changes exist: add --rev 2",
      "The journal is complete since revision 1 (2027-01-31T09:00:02.000Z)",
      "",
    ]);
    const { changes: [, change] } = JSON.parse(await cli.succeeds("history f/ --prefix --json"));
    assertEquals([change.at, change.before.value], ["2027-01-31T09:00:03.000Z", "on"]);
    assertStringIncludes(await cli.succeeds("history f/"), "add --prefix");
  }));

Deno.test("kvorum revert shows the difference, and writes it only if the user agrees", () =>
  withCli(async (cli) => {
    await breakFlags(cli);
    const difference = "ACTION  KEY  NOW  THEN\nput     f/a  off  on\ndelete  f/b  new  (none)\n";
    const values = () => cli.succeeds("get f/ --prefix --print-value-only");
    assertEquals(
      await cli.succeeds("revert f/ --to 2027-01-31T10:00:02+01:00 --dry-run --yes"),
      `${difference}Would revert 2 keys to revision 2\n`,
    );
    assertStringIncludes((await cli.run("revert f: --to 2".split(" "))).stderr, "add --prefix");
    const revert = "revert f/ --to 2".split(" ");
    for (
      const [reply, advice] of [["", "add --yes"], ["\n", "Nothing"], ["yesterday\n", "Nothing"]]
    ) {
      const { code, text, stderr } = await cli.run(revert, reply);
      assertEquals([code, text, await values()], [1, difference, "off\nnew\n"]);
      assertStringIncludes(stderr, advice);
    }
    const { code, text, stderr } = await cli.run(revert, "y\n");
    assertEquals([code, stderr, await values()], [0, "Revert 2 keys to revision 2? [y/N]", "on\n"]);
    assertStringIncludes(text, "To undo that, revert --to 4");
    assertEquals(await cli.succeeds("revert f/ --to 2"), "Nothing to revert to revision 2\n");
    const { put } = JSON.parse(await cli.succeeds("revert f/a --to 4 --yes --json"));
    assertEquals([put.length, await values()], [1, "off\n"]);
  }));

Deno.test("kvorum revert skips a key that had a TTL only by choice, and counts it", () =>
  withCli(async (cli) => {
    for (const line of ["journal on f/", "put f/ban x --ttl 60", "del f/ban", "put f/a new"]) {
      await cli.succeeds(line);
    }
    assertStringIncludes(await cli.fails("revert f/ --to 2 --yes"), "nothing was changed: f/ban");
    assertMatch(
      await cli.succeeds("revert f/ --to 2 --dry-run"),
      /skip +f\/ban +\(none\) +x \(expires\)\n.*needs --skip-leased/,
    );
    const { text } = await cli.run("revert f/ --to 2".split(" "), "y\n");
    assertStringIncludes(text, "Reverted 1 key to revision 2, skipping 1 key. To undo that, ");
    assertEquals((await cli.run("revert f/ --to 2".split(" "), "y\n")).code, 1);
    assertStringIncludes(
      await cli.succeeds("revert f/ --to 2 --yes --skip-leased"),
      "Nothing to revert to revision 2, skipping 1 key",
    );
  }));

Deno.test("kvorum revert says when an undo is limited", () =>
  withCli(async (cli) => {
    await cli.succeeds("put f/a new");
    const final = "final after the next compaction";
    assertStringIncludes(await cli.succeeds("revert f/ --to 1 --dry-run"), final);
    const advice = "To undo that before the next compaction";
    assertStringIncludes(await cli.succeeds("revert f/ --to 1 --yes"), advice);
    for (const line of ["journal on f/", "put f/a new --ttl 60"]) await cli.succeeds(line);
    assertMatch(
      await cli.succeeds("revert f/ --to 1 --yes"),
      /cannot bring back 1 key that had a TTL.*\n.*The previous state is revision 4\n$/,
    );
  }));

Deno.test("kvorum history shows a restore", () =>
  withCli(async (cli, { machine: { store } }) => {
    await breakFlags(cli);
    store.skipRevisions(countToSkip(store.revision, Date.UTC(2027, 1, 1)));
    const at = "2027-02-01T00:00:00.000Z";
    assertStringIncludes(
      await cli.succeeds("history f/ --prefix"),
      `${at}  -   restore  (changes after revision 4 are lost)`,
    );
    const { restores } = JSON.parse(await cli.succeeds("history f/ --prefix --json"));
    assertEquals(restores, [{ revision: store.revision, backupRevision: 4, at }]);
  }));

Deno.test("kvorum revert rejects a missing or ambiguous target", () =>
  withCli(async (cli) => {
    for (const to of ["", "0", "2027-01-31", "2027-01-31T09:00", "2027-02-31T09:00Z", "1h"]) {
      assertStringIncludes(await cli.fails(`revert f/ --yes --to=${to}`), "--to");
    }
    assertStringIncludes(await cli.fails("revert f/ --yes"), "--to needs");
    assertStringIncludes(await cli.fails("revert f/ --to 1 --json"), "--yes or --dry-run");
  }));

Deno.test("kvorum history and revert escape the characters that would reverse or break a row", () =>
  withCli(async (cli) => {
    for (const line of ["journal on f/", "put f/a a\u202Eb\u2028c", "put f/a 👩\u200D💻"]) {
      await cli.succeeds(line);
    }
    for (const line of ["history f/a", "history f/ --prefix", "revert f/ --to 2 --yes"]) {
      const table = await cli.succeeds(line);
      assertStringIncludes(table, String.raw`a\xe2\x80\xaeb\xe2\x80\xa8c`);
      assertStringIncludes(table, "👩\u200D💻");
    }
  }));

Deno.test("formatTable() escapes every cell, and aligns the escaped text", () => {
  const rows = [["ann\u202E", { text: "a\nb\u2066", style: "plain" }]];
  assertEquals(formatTable(["BY", "VALUE"], rows, false).split("\n"), [
    "BY               VALUE",
    String.raw`ann\xe2\x80\xae  a b\xe2\x81\xa6`,
  ]);
});
