import { assertEquals } from "@std/assert";
import { parseMemberList } from "../../../src/host/membership/member_list.ts";

Deno.test("parseMemberList() parses a list and rejects malformed input", () => {
  const member = { id: "a8f3458387986d", name: "", peer_urls: ["http://h:1"], is_learner: true };
  const list = parseMemberList({ cluster_id: "ff", index: 7, members: [member] });
  // Releases that predate feature levels omit the level.
  assertEquals([list?.clusterId, list?.index, list?.level], [0xffn, 7, 2]);
  const { id, peerUrls, isLearner } = list?.members[0] ?? {};
  assertEquals([id, peerUrls, isLearner], [0xa8f3458387986dn, ["http://h:1"], true]);
  assertEquals(list?.startedIds, []);
  const started = { cluster_id: "f", index: 7, members: [{ ...member, has_started: true }] };
  assertEquals(parseMemberList(started)?.startedIds, [0xa8f3458387986dn]);
  const bad = [
    null,
    "text",
    {},
    { cluster_id: "0x1", index: 1, members: [] },
    { cluster_id: "1", members: [] },
    { cluster_id: "1", index: -0.5, members: [] },
    { cluster_id: "1", index: 1 },
    { cluster_id: "1", index: 1, level: "3", members: [] },
    { cluster_id: "1", index: 1, members: [null] },
    { cluster_id: "1", index: 1, members: [{ ...member, id: 7 }] },
    { cluster_id: "1", index: 1, members: [{ ...member, peer_urls: [1] }] },
  ];
  for (const json of bad) assertEquals(parseMemberList(json), null);
});
