/** The decisions of the option `peers`, as tables. */
import { assertEquals } from "@std/assert";
import {
  admissionStep,
  challengeStep,
} from "../../../../src/host/membership/peers/admission_step.ts";
import { entryStep } from "../../../../src/host/membership/peers/entry_step.ts";
import { memberIdFor } from "../../../../src/host/membership/peers/ids.ts";
import { learnedFromPeer } from "../../../../src/host/membership/peers/learned_from_peer.ts";
import { restoreStep } from "../../../../src/host/membership/peers/restore_step.ts";
import { promotionStep } from "../../../../src/host/membership/promotion.ts";

const NO_ID = new Uint8Array(0);
const urlOf = (name) => `http://${name}:80`;

function record(name, disk = 1) {
  const instanceId = new Uint8Array(16).fill(disk);
  const id = memberIdFor(name, instanceId);
  return { id, name, peerUrls: [urlOf(name)], isLearner: false, instanceId };
}

const [A, B, C, D] = ["a", "b", "c", "d"].map((name) => record(name));
const LIST = ["a", "b", "c"].map(urlOf);

function empty(self, more = {}) {
  const cluster = { clusterId: 0n, leader: 0n, members: [], founders: [], token: "" };
  return { state: "empty", self, list: LIST, ...cluster, ...more };
}

function member(self, more = {}) {
  return empty(self, { state: "member", clusterId: 7n, members: [A, B, C], ...more });
}

/** The step of `own`, given the responses of the list's entries. Null stands for silence. */
function stepFor(responses, own = responses[0], allegiance = {}) {
  return entryStep(own, surveyOf(responses), { pinnedId: null, seenId: null, ...allegiance });
}

function surveyOf(responses) {
  const profiles = new Map(responses.flatMap((it, i) => it === null ? [] : [[LIST[i], it]]));
  return { profiles, failures: responses.filter((it) => it === null) };
}

Deno.test("entryStep() forms only by agreement, and otherwise joins or waits", () => {
  const [a, b, c] = [A, B, C].map((self) => empty(self));
  const { clusterId } = stepFor([a, b, c]);
  const agreed = (self) => empty(self, { clusterId });
  const unstarted = { founders: [{ ...A, instanceId: NO_ID }, B, C] };
  const led = { leader: C.id };
  const table = {
    "all are empty": [[a, b, c], "propose"],
    "two have agreed": [[agreed(A), agreed(B), c], "propose"],
    "all have agreed": [[A, B, C].map(agreed), "form"],
    "they agreed with an earlier disk": [[A, B, record("c", 2)].map(agreed), "propose"],
    "one is silent": [[agreed(A), agreed(B), null], "silence"],
    "one has another list": [[a, b, empty(C, { list: LIST.slice(1) })], "other list"],
    "two share a name": [[a, b, empty(record("b", 2))], "same name"],
    "two entries reach one member": [[a, b, b], "same name"],
    "it is not listed": [[a, b, c], "not listed", empty(D)],
    "the only entry is a load balancer": [[empty(D, { list: [LIST[0]] })], "not listed"],
    "a function supplies the peers": [[empty(A, { list: [] }), b, c], "discovery"],
    "one was restored": [[a, b, empty(C, { state: "prepared" })], "prepared"],
    "a survivor has no leader": [[a, b, member(C)], "no leader"],
    "a founder awaits it": [[a, null, member(C, unstarted)], "form"],
    "it has started before": [[a, b, member(C, { founders: [A, B, C] })], "no leader"],
    "it was removed": [[a, b, member(C, { ...unstarted, members: [B, C] })], "no leader"],
    "the leader responds": [[a, member(B, led), member(C, led)], urlOf("c")],
    "only a follower responds": [[a, member(B, led), null], urlOf("b")],
    "a dropped member runs": [[a, member(B, { clusterId: 8n }), member(C, led)], urlOf("c")],
    "two serve": [[a, member(B, { clusterId: 8n, leader: B.id }), member(C, led)], "two clusters"],
  };
  for (const [situation, [responses, expected, own]] of Object.entries(table)) {
    const step = stepFor(responses, own);
    assertEquals(step.obstacle ?? step.url ?? step.kind, expected, situation);
  }
});

Deno.test("entryStep() keeps a member to the cluster that it has seen, or is configured for", () => {
  const { clusterId } = stepFor([A, B, C].map((self) => empty(self)));
  const [a, b, c] = [A, B, C].map((self) => empty(self, { clusterId }));
  const awaiting = { founders: [{ ...A, instanceId: NO_ID }, B, C] };
  const led = { leader: C.id };
  const other = { token: "staging" };
  const restored = empty(C, { state: "prepared", clusterId: 7n });
  const table = {
    "it has seen a cluster": [[a, b, c], { seenId: 7n }, "seen"],
    "that cluster awaits it": [[a, b, member(C, awaiting)], { seenId: 7n }, "form"],
    "a rival needs its vote": [[a, b, member(C, awaiting)], { seenId: 8n }, "seen"],
    "a forced cluster has replaced that one": [[a, b, member(C, led)], { seenId: 8n }, "join"],
    "it is pinned": [[a, b, c], { pinnedId: clusterId }, "pinned"],
    "its cluster is about to start": [[a, null, restored], { pinnedId: 7n }, "prepared"],
    "a restore has outdated its pin": [[a, null, restored], { pinnedId: 8n }, "other cluster"],
    "its cluster serves": [[a, b, member(C, led)], { pinnedId: 7n }, "join"],
    "its cluster awaits it": [[a, b, member(C, awaiting)], { pinnedId: 7n, seenId: 8n }, "form"],
    "another cluster serves": [[a, b, member(C, led)], { pinnedId: 8n }, "other cluster"],
    "a founder has another token": [[a, b, { ...c, ...other }], {}, "other token"],
    "the cluster has another token": [[a, b, member(C, { ...led, ...other })], {}, "other token"],
    "a foreign cluster is listed too": [
      [a, member(B, { ...other, clusterId: 8n, leader: B.id }), member(C, led)],
      {},
      "join",
    ],
  };
  for (const [situation, [responses, allegiance, expected]] of Object.entries(table)) {
    const step = stepFor(responses, responses[0], allegiance);
    assertEquals(step.obstacle ?? step.kind, expected, situation);
  }
});

Deno.test("learnedFromPeer() learns from the members of a cluster with the same token", () => {
  const awaiting = { founders: [{ ...A, instanceId: NO_ID }, B, C] };
  const other = { token: "staging" };
  const table = {
    "an empty peer": [empty(A), empty(D), "", null],
    "a member": [empty(A), member(D), "dabc", 7n],
    "a restored member": [empty(A), empty(D, { state: "prepared", clusterId: 8n }), "d", 8n],
    "its own cluster, which is still forming": [empty(A), member(C, awaiting), "cabc", null],
    "its own cluster, which serves": [empty(A), member(C, { ...awaiting, leader: 1n }), "cabc", 7n],
    "another token": [empty(A), member(D, other), "", null],
    "another token in its own cluster": [member(A), member(D, other), "d", 7n],
    "another token in another cluster": [member(A, { clusterId: 8n }), member(D, other), "", null],
  };
  for (const [situation, [own, peer, hosts, seenId]] of Object.entries(table)) {
    assertEquals(learnedFromPeer(own, peer), { urls: [...hosts].map(urlOf), seenId }, situation);
  }
});

Deno.test("restoreStep() starts only when every listed peer is empty", () => {
  const own = empty(A, { state: "prepared", clusterId: 8n });
  const foreign = member(C, { token: "staging" });
  const table = {
    "all are empty": [[own, empty(B), empty(C)], "start"],
    "one is silent": [[own, empty(B), null], "unconfirmed"],
    "one has a cluster": [[own, empty(B), member(C)], "rival"],
    "one has another token": [[own, empty(B), foreign], "other token"],
    "a function supplies the peers": [[{ ...own, list: [] }, null, foreign], "start"],
  };
  for (const [situation, [responses, expected]] of Object.entries(table)) {
    const step = restoreStep(responses[0], surveyOf(responses));
    assertEquals(step.obstacle ?? step.kind, expected, situation);
  }
});

Deno.test("challengeStep() accepts only the newcomer, while it wants this cluster", () => {
  const newcomer = record("c", 2);
  const joining = (more) => empty(newcomer, { clusterId: 7n, ...more });
  const table = {
    "it responds": [joining(), null],
    "it has another token": [joining({ token: "staging" }), "other token"],
    "it wants another cluster": [joining({ clusterId: 8n }), "not joining"],
    "its namesake responds": [member(C), "name taken"],
    "another member responds": [member(B), "other process"],
  };
  for (const [situation, [response, expected]] of Object.entries(table)) {
    assertEquals(challengeStep(member(A), newcomer, response), expected, situation);
  }
});

Deno.test("admissionStep() replaces only an absent namesake, and reuses no ID", () => {
  const newcomer = record("c", 2);
  const absentIds = [C.id, D.id];
  const table = {
    "it is new": [{ members: [A, B] }, ["addLearner", newcomer.id]],
    "its namesake is absent": [{ members: [A, B, C] }, ["remove", C.id]],
    "its namesake runs": [{ members: [A, B, C], absentIds: [] }, "name taken"],
    "its namesake never finished joining": [{ members: [A, { ...C, name: "" }] }, ["remove", C.id]],
    "an operator added its URL": [{ members: [A, { ...C, name: "", instanceId: NO_ID }] }, [
      "remove",
      C.id,
    ]],
    "another member is absent": [{ members: [A, B, D] }, ["addLearner", newcomer.id]],
    "another member had its URL": [{ members: [{ ...D, peerUrls: C.peerUrls }] }, [
      "update",
      D.id,
      "addLearner",
      newcomer.id,
    ]],
    "its response was lost": [{ members: [A, B, { ...newcomer, name: "" }] }, "admitted"],
    "its ID has started": [{ members: [A, B, newcomer] }, "used"],
    "its ID was removed": [{ members: [A, B], wasRemoved: true }, "used"],
    "the list would be no majority": [{ members: [A, B, D], listLength: 2 }, "short list"],
    "there is no list": [{ members: [A, B, D], listLength: 0 }, ["addLearner", newcomer.id]],
  };
  for (const [situation, [facts, expected]] of Object.entries(table)) {
    const step = admissionStep({ newcomer, absentIds, wasRemoved: false, listLength: 3, ...facts });
    const result = typeof step === "string" ? step : step.flatMap(({ kind, id }) => [kind, id]);
    assertEquals(result, expected, situation);
  }
});

Deno.test("promotionStep() promotes only a learner with a published name of its own", () => {
  const own = { id: 2n, name: "b", isLearner: true };
  const table = [
    [[], "publish"],
    [[{ ...own, name: "" }], "publish"],
    [[A, own], "promote"],
    [[own, { ...own, id: 3n }], "wait"],
    [[own, { ...own, id: 1n }], "leave"],
    [[own, { ...own, id: 3n, isLearner: false }], "leave"],
    [[{ ...own, isLearner: false }, { ...own, id: 1n }], "done"],
  ];
  for (const [members, expected] of table) assertEquals(promotionStep(2n, members), expected);
});
