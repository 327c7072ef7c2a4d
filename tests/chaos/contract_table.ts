/** The part of `README.md` that follows from the suite's definitions. */
import {
  COMMON_FAULTS,
  type FaultName,
  FAULTS,
  type Host,
  MEMBERSHIP_FAULTS,
  PAGE_FAULTS,
  REPLICATION_FAULTS,
} from "./host.ts";
import type { Workload } from "./workload_list.ts";

const FAULT_GROUPS = [
  ["Common", COMMON_FAULTS],
  ["Membership", MEMBERSHIP_FAULTS],
  ["Replication", REPLICATION_FAULTS],
  ["Browser", PAGE_FAULTS],
] as const;

/** Returns the Markdown: the guarantees, the hosts and faults, and the tests that are not run. */
export function contractTables(hosts: readonly Host[], workloads: readonly Workload[]): string {
  const workloadRows = workloads.flatMap(({ name, guarantees }) =>
    guarantees.map((guarantee) => [guarantee, `\`${name}\``])
  );
  const hostRows = hosts.map(({ title, faults, survivesErasure }) => [
    title,
    FAULT_GROUPS.filter(([, group]) => Object.keys(group).every((name) => name in faults))
      .map(([name]) => name).join(", "),
    survivesErasure ? "Survives" : "Is lost",
  ]);
  const faultRows = FAULT_GROUPS.map(([name, group]) => [name, Object.values(group).join("; ")]);
  return [
    "## Guarantees",
    "A workload is a test program. It is named after one of the features that it uses.",
    table(["Guarantee", "Test workload that checks it"], workloadRows),
    "## By host",
    "The suite injects four groups of faults:",
    table(["Group", "Faults"], faultRows),
    "Each host keeps every guarantee under the faults of its groups, apart from " +
    "[the tests that are not run](#tests-that-are-not-run).",
    table(["Host", "Groups of faults", "When storage is erased, the data"], hostRows),
    "Data survives an erasure only where the test erases one member's storage or a replica's " +
    "copy. On the other hosts, the test erases the only copy, and checks that the store then " +
    "acknowledges no write that it cannot keep.",
    "## Tests that are not run",
    table(["Fault or workload", "Not run on", "Reason"], omissionRows(hosts)),
  ].join("\n\n");
}

/** One row for each omitted test and its reason, with the hosts that share them. */
function omissionRows(hosts: readonly Host[]): string[][] {
  const omissions = hosts.flatMap((host) => [
    ...Object.entries(host.faults).flatMap(([name, fault]) =>
      "omitted" in fault ? [{ host, test: FAULTS[name as FaultName], reason: fault.omitted }] : []
    ),
    ...Object.entries(host.omittedWorkloads ?? {})
      .map(([name, reason]) => ({ host, test: `\`${name}\``, reason })),
  ]);
  const groups = Map.groupBy(omissions, ({ test, reason }) => `${test}: ${reason}`);
  return [...groups.values()].map((group) => {
    const others = hosts.filter((host) => !group.some((it) => it.host === host));
    const where = others.length === 1
      ? `Every host except ${others[0].title}`
      : group.map(({ host }) => host.title).join("; ");
    return [group[0].test, where, group[0].reason];
  });
}

function table(headings: readonly string[], rows: readonly string[][]): string {
  const lines = [headings, headings.map(() => "---"), ...rows];
  return lines.map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}
