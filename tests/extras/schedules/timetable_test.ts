/** Which clock a schedule trusts, and when it may run and record. */
import { assertEquals, assertObjectMatch, assertRejects } from "@std/assert";
import { KvorumError, SessionLostError } from "../../../src/client/mod.ts";
import { Timetable } from "../../../src/extras/schedules/timetable.ts";
import { CLOCK } from "../../../src/proto/clock.ts";
import { withClient } from "../../client/recipes/fixture.ts";
import { intercept } from "../../client/recipes/intercept.ts";

const LAST_MS = 1_000_000;
const DUE_MS = 1_010_000;
const EVERY = { everySeconds: 10 };
const iso = (ms) => new Date(ms).toISOString();

Deno.test("a schedule trusts the earlier clock, unless that is over a minute before its last run", () =>
  withClient(async ({ client, connect }) => {
    await client.put("s", iso(LAST_MS));
    await client.put("__s/.rule", JSON.stringify(EVERY));
    const edgeMs = LAST_MS - 60_000;
    const cases = [
      // The client's clock, the server's, the trusted one and the due time.
      [DUE_MS, DUE_MS - 1, DUE_MS - 1, DUE_MS],
      [DUE_MS - 1, DUE_MS, DUE_MS - 1, DUE_MS],
      [DUE_MS + 5, DUE_MS + 9, DUE_MS + 5, DUE_MS],
      [edgeMs, DUE_MS, edgeMs, DUE_MS],
      [edgeMs - 1, DUE_MS, DUE_MS, DUE_MS],
      [DUE_MS, edgeMs - 1, DUE_MS, DUE_MS],
      [0, edgeMs, edgeMs, DUE_MS],
      [0, edgeMs - 1, edgeMs - 1, null],
      // One clock alone does not overrule the last run.
      [0, null, 0, DUE_MS],
    ];
    for (const [ownMs, serverMs, nowMs, dueMs] of cases) {
      const other = connect({ wallOffsetMs: ownMs });
      intercept(other, (method, _request, send) => {
        if (method !== CLOCK.Now) return send();
        if (serverMs === null) throw new KvorumError("UNIMPLEMENTED", "unknown method");
        return { wallMs: serverMs };
      });
      const waitMs = dueMs === null ? 0 : Math.max(0, dueMs - nowMs);
      assertObjectMatch(await new Timetable(other, "s", EVERY).read({}), { dueMs, nowMs, waitMs });
    }
  }));

Deno.test("a schedule takes no other text that parses as a date for its last run", () =>
  withClient(async ({ client }) => {
    for (const text of ["42", "2020-01-01", "2020-13-45T00:00:00Z"]) {
      await client.put("s", text);
      await assertRejects(() => new Timetable(client, "s", EVERY).read({}), KvorumError, "no time");
    }
  }));

Deno.test("a schedule runs only when due and live, and records only while it holds its lock", () =>
  withClient(async ({ client, sessions, suspend }) => {
    await client.put("s", iso(LAST_MS));
    await client.put("__s/.rule", JSON.stringify(EVERY));
    suspend(DUE_MS - 1);
    const [session] = await sessions(1);
    const { revision: token } = await client.put("s/lock", "");
    const held = { key: "s/lock", token, signal: new AbortController().signal };
    const timetable = new Timetable(client, "s", EVERY);
    const times = [];
    const run = ({ time }) => void times.push(time.getTime());
    const last = async () => (await client.get("s")).text();

    assertEquals(await timetable.runNext(session, held, run), 1);
    suspend(501);
    await assertRejects(() => timetable.runNext({ isLive: false }, held, run), SessionLostError);
    assertEquals(times, []);
    const former = { ...held, token: token - 1 };
    await assertRejects(() => timetable.runNext(session, former, run), SessionLostError);
    assertEquals([times, await last()], [[DUE_MS], iso(LAST_MS)]);
    await timetable.runNext(session, held, run);
    assertEquals([times, await last()], [[DUE_MS, DUE_MS], iso(DUE_MS)]);
  }));
