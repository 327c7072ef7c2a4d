import { assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { KvorumError, type Run, schedule } from "../../../src/entries/client.ts";
import { cronTimes } from "../../../src/extras/schedules/cron.ts";
import { until, withClient } from "../../client/recipes/fixture.ts";

const at = (iso: string) => Date.parse(iso);
const iso = (ms: number) => new Date(ms).toISOString().slice(0, 16);

Deno.test("cronTimes() finds the next matching minute", () => {
  const rows = [
    ["* * * * *", "2026-03-01T10:00:00Z", "2026-03-01T10:01"],
    ["*/15 * * * *", "2026-03-01T10:46:10Z", "2026-03-01T11:00"],
    ["0 3 * * *", "2026-12-31T03:00:00Z", "2027-01-01T03:00"],
    ["30 9-17/4 * * 1-5", "2026-03-06T17:31:00Z", "2026-03-09T09:30"],
    ["0 0 29 2 *", "2026-03-01T00:00:00Z", "2028-02-29T00:00"],
    ["0 0 1,15 * 7", "2026-03-02T00:00:00Z", "2026-03-08T00:00"],
    ["5/20 0 * * *", "2026-03-02T00:25:00Z", "2026-03-02T00:45"],
    ["0 0 */2 * 1", "2026-03-01T00:00:00Z", "2026-03-09T00:00"],
    ["0 9 * * MON-FRI", "2026-03-06T09:00:00Z", "2026-03-09T09:00"],
    ["0 0 1 jan *", "2026-03-06T09:00:00Z", "2027-01-01T00:00"],
    ["*/90 * * * *", "2026-03-06T09:00:00Z", "2026-03-06T10:00"],
    ["0 0 * * 1/2", "2026-03-06T09:00:00Z", "2026-03-08T00:00"],
    ["@daily", "2026-03-06T09:00:00Z", "2026-03-07T00:00"],
  ];
  for (const [cron, after, next] of rows) assertEquals(iso(cronTimes(cron)(at(after))), next, cron);
});

Deno.test("cronTimes() rejects an invalid expression, and one that matches no date", () => {
  for (
    const cron of [
      "",
      "* * * *",
      "60 * * * *",
      "* * 0 * *",
      "5-1 * * * *",
      "*/0 * * * *",
      "x * * * *",
    ]
  ) {
    assertThrows(() => cronTimes(cron), TypeError, "use minute, hour");
  }
  assertThrows(() => cronTimes("@daily", "Mars/Olympus"), TypeError, "timeZone");
  assertThrows(() => cronTimes("0 0 31 2 *"), TypeError, "matches no date");
});

Deno.test("schedule() runs each due time in one process, and catches up on missed runs", () =>
  withClient(async ({ client, pass }) => {
    const runs: Run[] = [];
    const times = () => runs.map(({ time }) => time.getTime() / 60_000);
    const program = () => {
      const stop = new AbortController();
      const options = { everySeconds: 60, signal: stop.signal };
      const done = schedule(client, "job", options, (run) => void runs.push(run));
      return { done, stop: () => stop.abort() };
    };
    const [first, second] = [program(), program()];
    await pass(180_000);
    assertEquals(runs.length, 3);
    first.stop();
    await first.done;
    await pass(120_000);
    second.stop();
    await second.done;
    assertEquals(runs.length, 5);
    // No process runs for five minutes.
    await pass(300_000);
    const third = program();
    await until(() => runs.length === 10);
    const [start] = times();
    assertEquals(times(), Array.from({ length: 10 }, (_, i) => start + i));
    third.stop();
    await third.done;
  }));

Deno.test("schedule() makes no call and holds no lease until a run is due", () =>
  withClient(async ({ client, connect, pass }) => {
    const waiter = connect();
    const call = waiter.transport.call.bind(waiter.transport);
    let callCount = 0;
    waiter.transport.call = (...request) => (callCount++, call(...request));
    const stop = new AbortController();
    let runCount = 0;
    const options = { everySeconds: 90, signal: stop.signal };
    const done = schedule(waiter, "job", options, () => void runCount++);
    for (const expected of [0, 1]) {
      await pass(1_000);
      const before = callCount;
      await pass(88_000);
      assertEquals([callCount, runCount, await client.leases.list()], [before, expected, []]);
      await pass(1_000);
    }
    stop.abort();
    await done;
  }));

Deno.test("schedule() gives each run a distinct time when the interval has fractional milliseconds", () =>
  withClient(async ({ client, pass }) => {
    for (const everySeconds of [16.1, 1.005, 1 / 3]) {
      const stop = new AbortController();
      const times: number[] = [];
      const options = { everySeconds, signal: stop.signal };
      const done = schedule(client, `every ${everySeconds}`, options, ({ time }) => {
        times.push(time.getTime());
        if (times.length === 3) stop.abort();
      });
      await pass(60_000);
      await done;
      assertEquals(new Set(times).size, 3, `${times}`);
    }
  }));

Deno.test("schedule() runs a due job soon after the machine resumes from suspension", () =>
  withClient(async ({ client, pass, suspend }) => {
    const stop = new AbortController();
    const options = { everySeconds: 3_600, ttlSeconds: 7_200, signal: stop.signal };
    const done = schedule(client, "job", options, () => stop.abort());
    await pass(1_000);
    suspend(3_600_000);
    await pass(60_000);
    assertEquals(stop.signal.aborted, true);
    await done;
  }));

Deno.test("schedule() repeats a run whose session was lost, with a greater token", () =>
  withClient(async ({ client, pass }) => {
    const runs: Run[] = [];
    const stop = new AbortController();
    const options = { everySeconds: 60, signal: stop.signal };
    const done = schedule(client, "job", options, async (run) => {
      runs.push(run);
      if (runs.length > 1) return stop.abort();
      const [lease] = await client.leases.list();
      await client.leases.revoke(lease);
    });
    await pass(70_000);
    await until(() => runs.length === 2);
    await done;
    assertEquals(runs[0].time, runs[1].time);
    assertEquals(runs[0].token < runs[1].token, true);
  }));

Deno.test("schedule() rejects an invalid schedule", () =>
  withClient(async ({ client }) => {
    for (const options of [{}, { everySeconds: 0 }, { cron: "* * * * *", everySeconds: 1 }]) {
      const error = await assertRejects(
        () => schedule(client, "job", options, () => {}),
        TypeError,
      );
      assertMatch(error.message, /everySeconds/);
    }
  }));

Deno.test("schedule() rejects a name whose key holds other data", () =>
  withClient(async ({ client }) => {
    await client.put("job", "42");
    const never = () => {
      throw new Error("It is not due");
    };
    const refusal = await assertRejects(
      () => schedule(client, "job", { everySeconds: 60 }, never),
      KvorumError,
      "holds no time",
    );
    assertEquals(refusal.code, "FAILED_PRECONDITION");
    assertEquals((await client.get("job"))?.text(), "42");
  }));

Deno.test("cronTimes() runs a daily job once on the days when a time zone changes its offset", () => {
  const next = cronTimes("30 2 * * *", "Europe/Berlin");
  const three = (from) => [1, 2, 3].map(() => iso(from = next(from)));
  assertEquals(three(at("2026-03-28T00:00Z")), [
    "2026-03-28T01:30",
    "2026-03-29T01:00",
    "2026-03-30T00:30",
  ]);
  assertEquals(three(at("2026-10-24T00:00Z")), [
    "2026-10-24T00:30",
    "2026-10-25T00:30",
    "2026-10-26T01:30",
  ]);
});

for (const wallOffsetMs of [3_600_000, -3_600_000]) {
  Deno.test(`schedule() keeps time in a client whose clock is off by ${wallOffsetMs} ms`, () =>
    withClient(async ({ client, connect, pass }) => {
      const times = [];
      for (const each of [client, connect({ wallOffsetMs }), client]) {
        const stop = new AbortController();
        const done = schedule(each, "job", { everySeconds: 2, signal: stop.signal }, ({ time }) => {
          times.push([time.getTime(), Math.round(client.clock.wallMs() / 1_000)]);
        });
        await pass(times.length === 0 ? 5_000 : 4_000);
        stop.abort();
        await done;
      }
      assertEquals(times, [2, 4, 6, 8, 10, 12].map((second) => [1_000 * second, second]));
    }));
}

Deno.test("schedule() resumes when a wrong clock has recorded a run in the future", () =>
  withClient(async ({ client, pass }) => {
    await client.put("job", new Date(3_600_000).toISOString());
    const stop = new AbortController();
    const done = schedule(
      client,
      "job",
      { everySeconds: 2, signal: stop.signal },
      () => stop.abort(),
    );
    await pass(2_500);
    assertEquals(stop.signal.aborted, true);
    await done;
  }));

Deno.test("schedule() rejects with a job's error that looks like one of its own", () =>
  withClient(async ({ client, pass }) => {
    const fails = () => Promise.reject(new KvorumError("DEADLINE_EXCEEDED", "mine"));
    const done = assertRejects(
      () => schedule(client, "job", { everySeconds: 1 }, fails),
      KvorumError,
      "mine",
    );
    await pass(1_500);
    await done;
  }));

Deno.test("cronTimes() agrees with a day-by-day walk of the calendar", () => {
  const DAY_MS = 86_400_000;
  const days = {
    "*": () => true,
    "*/2": (day) => day % 2 === 1,
    "*/5": (day) => day % 5 === 1,
    "*/10": (day) => day % 10 === 1,
    "*/15": (day) => day % 15 === 1,
    "1": (day) => day === 1,
    "1,15,30": (day) => [1, 15, 30].includes(day),
    "29-31": (day) => day >= 29,
  };
  const months = {
    "*": () => true,
    "2,3": (month) => month === 2 || month === 3,
    "*/2": (month) => month % 2 === 1,
  };
  const weekdays = {
    "*": () => true,
    "1": (weekday) => weekday === 1,
    "SAT,7": (weekday) => weekday % 6 === 0,
  };
  const [startMs, endMs] = [at("2027-01-01T03:00Z"), at("2028-04-01T00:00Z")];
  for (const [day, isDay] of Object.entries(days)) {
    for (const [month, isMonth] of Object.entries(months)) {
      for (const [weekday, isWeekday] of Object.entries(weekdays)) {
        const cron = `0 3 ${day} ${month} ${weekday}`;
        const next = cronTimes(cron);
        let lastMs = startMs;
        for (let ms = startMs + DAY_MS; ms < endMs; ms += DAY_MS) {
          const date = new Date(ms);
          const matches = [isDay(date.getUTCDate()), isWeekday(date.getUTCDay())];
          // crontab(5): day and weekday are alternatives unless one of them begins with `*`.
          const needsBoth = day.startsWith("*") || weekday.startsWith("*");
          if (
            !isMonth(date.getUTCMonth() + 1) ||
            (needsBoth ? matches.includes(false) : !matches.includes(true))
          ) continue;
          assertEquals(iso(next(lastMs)), iso(ms), cron);
          lastMs = ms;
        }
      }
    }
  }
});
