import { assertEquals, assertMatch } from "@std/assert";
import { diagnoseCluster } from "../../../../src/client/admin/diagnosis.ts";
import { diagnose } from "../../../../src/server/serve/monitoring/diagnose.ts";
import { createLogger } from "../../../../src/server/serve/monitoring/log.ts";
import { ProblemLog } from "../../../../src/server/serve/monitoring/problem_log.ts";
import { AlarmType } from "../../../../src/proto/maintenance.ts";

const DAY_MS = 86_400_000;
const outage = { since: "2026-01-01T00:00:00.123Z", error: "refused" };
/** Three voters and a learner, of which `down` are unreachable. */
const members = (...down: bigint[]) =>
  [1n, 2n, 3n, 4n].map((id) => ({
    id,
    name: `n${id}`,
    isVoter: id !== 4n,
    outage: down.includes(id) ? outage : undefined,
  }));
const problemsOf = (changes = {}) =>
  diagnose({
    wallMs: 0,
    self: 1n,
    leader: 1n,
    members: members(),
    alarms: [],
    certificates: [],
    storeBytes: 79,
    quotaBytes: 100,
    memory: { share: 0.79, text: "", advice: "" },
    pendingFsyncMs: 4_999,
    slowFsyncMs: 0,
    isDataMissing: false,
    diskSpace: null,
    unloadableCertificates: [],
    isSplitOff: false,
    ...changes,
  });
const kinds = (problems) => problems.map(({ severity, kind }) => `${severity} ${kind}`);

Deno.test("diagnose() applies its thresholds", () => {
  const valid = (fromDays: number, toDays: number) => ({
    certificates: [{ flag: "cert-file", fromMs: fromDays * DAY_MS, toMs: toDays * DAY_MS }],
  });
  const cases = [
    [{}, []],
    [{ storeBytes: 80 }, ["warning quota-high"]],
    [{ storeBytes: 1e12, quotaBytes: Infinity }, []],
    [{ pendingFsyncMs: 5_000, slowFsyncMs: 2_000 }, ["critical disk-hung"]],
    [{ isDataMissing: true }, ["critical data-missing"]],
    [{ leader: 0n, members: members(3n) }, ["critical no-leader", "warning member-down"]],
    // The reachable learner does not count toward the quorum.
    [{ leader: 0n, members: members(2n, 3n) }, [
      "critical no-quorum",
      "warning member-down",
      "warning member-down",
    ]],
    [{ diskSpace: { freeBytes: 0, totalBytes: 1e12 } }, ["critical disk-space"]],
    [{ diskSpace: { freeBytes: 1e9, totalBytes: 1e12 } }, ["warning disk-space"]],
    [{ diskSpace: { freeBytes: 2e9, totalBytes: 1e12 } }, []],
    [{ diskSpace: { freeBytes: 1e8, totalBytes: 5e8 } }, []],
    [{ unloadableCertificates: ["cert-file"] }, ["critical certificate"]],
    [{ isSplitOff: true }, []],
    [{ isSplitOff: true, members: members().slice(0, 1) }, ["critical split-cluster"]],
    [valid(-3_600, 31), []],
    [valid(-3_600, 29), ["warning certificate"]],
    [valid(-0.5, 0.5), []],
    [valid(-9, -1), ["critical certificate"]],
    [valid(1, 90), ["critical certificate"]],
  ];
  for (const [changes, expected] of cases) assertEquals(kinds(problemsOf(changes)), expected);
});

const report = (self: bigint, leader: bigint, ...down: bigint[]) => ({
  url: `http://n${self}`,
  memberId: self,
  error: "",
  status: {
    memberId: self,
    leader,
    errors: [],
    problems: problemsOf({ self, leader, members: members(...down) }),
  },
});

Deno.test("diagnoseCluster() trusts the majority's view of an isolated member", () => {
  const problems = diagnoseCluster([
    report(1n, 0n, 2n, 3n),
    report(2n, 2n, 1n),
    report(3n, 2n, 1n),
  ]);
  assertEquals(problems.map(({ message }) => message), [
    "Member n1 reaches 1 of 3 voting members and needs 2; the other members have a leader",
    "Member n1 has been down since 2026-01-01T00:00:00Z: refused",
  ]);
});

Deno.test("diagnoseCluster() reports unreachable endpoints, and the errors of servers without a diagnosis", () => {
  const silent = { url: "http://n3", memberId: 3n, status: null, error: "refused" };
  assertEquals(kinds(diagnoseCluster([silent])), ["critical unreachable"]);
  const [{ message }] = diagnoseCluster([{ ...silent, error: "http://n3 is unreachable" }]);
  assertEquals(message, "No status from http://n3: unreachable");
  assertEquals(kinds(diagnoseCluster([report(1n, 1n), silent])), ["warning unreachable"]);
  assertEquals(kinds(diagnoseCluster([report(1n, 1n, 3n), silent])), ["warning member-down"]);
  const old = report(1n, 1n);
  old.status.errors = ["memberID:1 alarm:NOSPACE"];
  assertEquals(kinds(diagnoseCluster([old, old])), ["critical reported"]);
});

Deno.test("ProblemLog skips brief problems, repeats lasting ones and logs their end", () => {
  const lines: string[] = [];
  const log = new ProblemLog(createLogger("info", (line) => lines.push(JSON.parse(line).msg)));
  const full = problemsOf({ storeBytes: 90 });
  const linesAt = (
    nowMs: number,
    problems = full,
  ) => (log.update(problems, nowMs), lines.splice(0));
  assertEquals([linesAt(0), linesAt(2_000), linesAt(3_000, [])], [[], [], []]);
  assertEquals([linesAt(4_000), linesAt(7_000), linesAt(8_000)], [[], ["health problem"], []]);
  assertEquals(linesAt(307_000), ["health problem"]);
  assertEquals(linesAt(308_000, []), ["health problem ended"]);
});

Deno.test("diagnose() names the limit that stops writes, its member and its setting", () => {
  const memory = { share: 1, text: "leases need 5 of 5 bytes", advice: "raise the heap" };
  const [full] = problemsOf({ storeBytes: 2, memory });
  assertEquals([full.kind, full.memberId], ["quota-full", 1n]);
  assertMatch(`${full.message} ${full.advice}`, /n1 .* 5 of 5 bytes .* raise the heap\.$/);
  assertEquals(kinds(problemsOf({ memory: { ...memory, share: 0.8 } })), ["warning quota-high"]);
  const [alarm] = problemsOf({ alarms: [{ memberId: 2n, alarm: AlarmType.NOSPACE }] });
  assertMatch(
    `${alarm.message} ${alarm.advice}`,
    /exceeded on n2 .* n1 uses .*--quota-backend-bytes/,
  );
});

Deno.test("diagnose() names a replaced leader for as long as it is a member", () => {
  const [problem] = problemsOf({ slowLeader: { peer: 2n, bytesPerSecond: 125_000 } });
  assertEquals([problem.kind, problem.memberId], ["member-link", 2n]);
  assertMatch(problem.message, /^Member n2 was replaced .* to n1 carried at most 125 kB\/s$/);
  assertEquals(problemsOf({ slowLeader: { peer: 9n, bytesPerSecond: 125_000 } }), []);
});
