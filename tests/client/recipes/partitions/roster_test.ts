import { assertEquals } from "@std/assert";
import { Roster } from "../../../../src/client/recipes/partitions/roster.ts";
import { test } from "./group.ts";

test("a snapshot replaces all earlier owners and workers", async (it) => {
  const { client } = await it.join("a");
  const roster = new Roster("rooms");
  const { kvs, revision } = await client.range({ prefix: "rooms/" });
  roster.apply({ type: "snapshot", revision, kvs });
  assertEquals(roster.workers.length, 1);
  roster.apply({ type: "snapshot", revision, kvs: [] });
  assertEquals([roster.owners.size, roster.workers], [0, []]);
});

Deno.test("a snapshot ranks workers by age, and not by key", () => {
  const workerOf = (lease, createRevision) => {
    return { name: `rooms/.partitions/6/workers/${lease}`, lease, createRevision };
  };
  const roster = new Roster("rooms");
  roster.apply({ type: "snapshot", revision: 9, kvs: [workerOf(1n, 9), workerOf(2n, 8)] });
  assertEquals(roster.workers, [2n, 1n]);
});
