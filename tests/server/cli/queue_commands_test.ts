import { assertEquals, assertMatch } from "@std/assert";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { connect, NonRetryableError, Queue, work } from "../../../src/entries/client.ts";
import { openStore } from "../../../src/host/serverless/store.ts";
import { raiseTo6 } from "../../api/services/job_calls.ts";
import { take } from "../../extras/jobs/job_fixture.ts";
import { LocalMember } from "../../support/local_member.ts";
import { ServedMember } from "../../support/served_member.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { CliRunner } from "./fake_terminal.ts";

Deno.test("kvorum queue counts, lists, requeues, deletes and adopts jobs", async () => {
  await using served = new ServedMember(await raiseTo6(new LocalMember()));
  await using client = connect(served.url);
  const cli = new CliRunner(served.url);
  const json = async (line: string) => JSON.parse(await cli.succeeds(`queue ${line} --json`));
  const queue = new Queue(client, "q");
  for (const text of ["bad 1", "bad 2", "bad\x1b[2J\n3", "good", "waiting"]) {
    await queue.enqueue(text);
  }
  await queue.enqueue(Uint8Array.of(255), { runAt: new Date("2100-01-01Z"), jobId: "later" });
  await take(client, 1, { onError() {} }, ({ item }) => {
    if (item.text() !== "good") throw new NonRetryableError("invalid");
  });
  assertEquals(
    await cli.succeeds("queue status q"),
    "waiting  1\ndelayed  1\nactive   0\ndead     3\n",
  );
  const [{ jobId, runAt, value }] = (await json("list q --state delayed")).jobs;
  assertEquals([jobId, runAt, value], ["later", "2100-01-01T00:00:00.000Z", { base64: "/w==" }]);
  assertMatch(
    await cli.succeeds("queue list q --state dead"),
    /bad \[2J 3 +NonRetryableError: invalid\n$/,
  );
  const { jobs } = await json("list q --state dead --limit 2");
  assertEquals(jobs.map(({ value }: { value: string }) => value), ["bad 1", "bad 2"]);

  assertEquals(await cli.succeeds(`queue delete q ${jobs[0].id}`), "1 deleted\n");
  for (const id of [jobs[0].id, "malformed"]) {
    assertMatch(await cli.fails(`queue requeue q ${id}`), /no dead letter/);
  }
  assertMatch(await cli.fails("queue delete q"), /either the ID/);
  assertMatch(await cli.fails("queue list q --state failed"), /waiting/);
  assertEquals(await json("requeue q --all"), { requeued: 2 });
  await client.put("q/order-7", "");
  assertEquals(await cli.succeeds("queue adopt q"), "1 adopted\n");
  assertEquals(await json("status q"), { waiting: 4, delayed: 1, active: 0, dead: 0 });
});

Deno.test("kvorum queue shows, reschedules, cancels and purges jobs", async () => {
  await using served = new ServedMember(new LocalMember());
  await using client = connect(served.url);
  const cli = new CliRunner(served.url);
  const queue = new Queue(client, "q");
  await queue.enqueue("bad", { jobId: "bad" });
  await work(queue, { untilEmpty: true, onError() {} }, () => {
    throw new NonRetryableError("in\x1bvalid", { cause: "the cause" });
  });
  for (const jobId of ["a", "b"]) await queue.enqueue("later", { jobId, delayMs: 600_000 });
  const shown = await cli.succeeds("queue get q bad");
  assertMatch(shown, /state +dead\n[^]*cause +the cause\nfailed at +20[^]*in valid\n +at /);
  assertEquals(shown.includes("\x1b"), false);
  assertMatch(await cli.fails("queue cancel q bad"), /dead letter/);
  assertMatch(await cli.fails("queue get q none"), /no such job/);
  assertMatch(await cli.fails("queue reschedule q a"), /either --delay or --at/);
  assertMatch(await cli.fails("queue reschedule q a --at 5"), /ISO 8601/);

  await cli.succeeds("queue reschedule q a --at 2100-01-01T00:00Z");
  assertEquals(
    JSON.parse(await cli.succeeds("queue get q a --json")).runAt,
    "2100-01-01T00:00:00.000Z",
  );
  await cli.succeeds("queue reschedule q a --delay 2400h");
  assertEquals(Math.round(((await queue.get("a")).runAt - Date.now()) / 86_400_000), 100);
  await cli.succeeds("queue reschedule q a --delay 0s");
  assertEquals(await cli.succeeds("queue cancel q b"), "1 cancelled\n");
  assertEquals(await cli.succeeds("queue purge q --state delayed"), "0 purged\n");
  assertEquals(await cli.succeeds("queue purge q"), "2 purged\n");
});

Deno.test("kvorum queue and snapshot save open the store of --backend, and create none", async () => {
  const directory = tempDirectory();
  await using unused = new ServedMember(new LocalMember());
  const cli = new CliRunner(unused.url);
  const backend = `--backend sqlite:${directory}/app.db`;
  assertMatch(await cli.fails(`queue status q ${backend}`), /Cannot open the --backend database/);
  assertEquals([...Deno.readDirSync(directory)], []);
  await using store = await openStore({ database: sqliteDatabase(`${directory}/app.db`) });
  const queue = new Queue(store.client, "q");
  for (const jobId of ["a", "b"]) await queue.enqueue("job", { jobId });
  await cli.succeeds(`queue cancel q a ${backend}`);
  assertEquals(await queue.get("a"), null);

  const save = `snapshot save ${directory}/backup ${backend}`;
  assertMatch(await cli.fails(`${save} --backend-name copy`), /no store "copy"/);
  assertMatch(await cli.succeeds(save), /from store "default"/);
  await cli.succeeds(`snapshot restore ${directory}/backup ${backend} --backend-name copy`);
  assertMatch(await cli.succeeds(`queue get q b ${backend} --backend-name copy`), /waiting/);
});
