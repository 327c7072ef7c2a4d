import { assertEquals } from "@std/assert";
import { LEVEL_BEFORE } from "../../../src/base/level.ts";
import { levelNotes } from "../../../src/server/cli/cluster/level_notes.ts";
import { VERSION } from "../../../src/version.ts";

const member = (id, name, peerUrls = ["http://peer"]) => ({ id, name, peerUrls });
const report = (memberId, release, level) => ({ status: { memberId, release, level } });

Deno.test("levelNotes() names each member that is older, down or not yet started", () => {
  const members = [member(1n, "a"), member(2n, "b"), member(3n, "c"), member(0xabn, "")];
  const reports = [report(1n, VERSION, 6), report(2n, "0.9.0", 6), { status: null }];
  assertEquals(levelNotes(members, reports), [
    `The cluster rises from feature level 6 to ${LEVEL_BEFORE} once every member runs Kvorum ` +
    `${VERSION}. It waits for b (runs 0.9.0), c (no response), ab (no response)`,
  ]);
});

Deno.test("levelNotes() is silent about a raised cluster, etcd and a serverless store", () => {
  assertEquals(levelNotes([member(1n, "a")], [report(1n, "0.16.0", LEVEL_BEFORE)]), []);
  assertEquals(levelNotes([member(1n, "a")], [report(1n, "", 0)]), []);
  assertEquals(levelNotes([member(1n, "store", [])], [report(1n, "0.16.0", 6)]), []);
});
