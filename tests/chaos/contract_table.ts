/** The part of `docs/reference/contract.md` that follows from the suite's definitions. */
import {
  COMMON_FAULTS,
  ERASURES,
  type FaultName,
  type Host,
  MEMBERSHIP_FAULTS,
  PAGE_FAULTS,
} from "./host.ts";
import type { Workload } from "./workload_list.ts";

/** Returns the Markdown: the guarantees of each workload, the table by host, and its notes. */
export function contractTables(hosts: readonly Host[], workloads: readonly Workload[]): string {
  const notes: string[] = [];
  const noteOf = (reason: string) => {
    if (!notes.includes(reason)) notes.push(reason);
    return `not run (note ${notes.indexOf(reason) + 1})`;
  };
  const guaranteesOf = ({ omittedWorkloads = {} }: Host) => {
    const omitted = Object.entries(omittedWorkloads)
      .map(([name, reason]) => `\`${name}\` ${noteOf(reason)}`);
    return omitted.length === 0 ? "all pass" : `${omitted.join(", ")}; the rest pass`;
  };
  const cellsOf = (host: Host, faults: object) =>
    (Object.keys(faults) as FaultName[]).map((name) => {
      const fault = host.faults[name]!;
      if ("omitted" in fault) return noteOf(fault.omitted);
      if (!ERASURES.includes(name)) return "passes";
      return host.survivesErasure ? "data survives" : "data lost";
    });
  const hostRows = hosts.map((
    host,
  ) => [host.title, guaranteesOf(host), ...cellsOf(host, COMMON_FAULTS)]);
  const clusterRows = hosts.filter(({ faults }) => "growth" in faults)
    .map((host) => [host.title, ...cellsOf(host, MEMBERSHIP_FAULTS)]);
  const pageRows = hosts.filter(({ faults }) => "backAndForward" in faults)
    .map((host) => [host.title, ...cellsOf(host, PAGE_FAULTS)]);
  const workloadRows = workloads.flatMap(({ name, guarantees }) =>
    guarantees.map((guarantee) => [guarantee, `\`${name}\``])
  );
  return [
    "## Guarantees",
    "A workload is a test program. It is named after one of the features that it uses.",
    table(["Guarantee", "Test workload that checks it"], workloadRows),
    "## By host",
    "A host passes a fault if the guarantees hold under it. The notes say why a test is not run.",
    "In the first table, the test upgrades from the previous release, kills or freezes a process " +
    "or tab, and drops replies. A silent connection drops all traffic without closing, or delivers " +
    "requests after their client has given them up. The test also fills " +
    "the storage, rolls back a storage transaction around a write, and erases the storage.",
    '"Data survives" means that the store loses nothing when the test erases one member\'s data ' +
    'or a replica\'s copy. "Data lost" means that the test erases the only copy. Writes that are ' +
    "acknowledged afterwards must still be kept.",
    table(["Host", "Tests of the guarantees", ...faultHeadings(COMMON_FAULTS)], hostRows),
    "Only a Raft cluster has the next faults. After two disks are lost, the test forces a new " +
    "cluster from the third, as an operator must.",
    table(["Host", ...faultHeadings(MEMBERSHIP_FAULTS)], clusterRows),
    "In a browser, a tab also leaves its page and returns, reloads while its worker writes, is " +
    "hidden behind another tab, and has its site data cleared.",
    table(["Host", ...faultHeadings(PAGE_FAULTS)], pageRows),
    notes.map((note, i) => `${i + 1}. ${note}`).join("\n"),
  ].join("\n\n");
}

function faultHeadings(faults: Readonly<Record<string, string>>): string[] {
  return Object.values(faults).map((title) => `Fault: ${title}`);
}

function table(headings: readonly string[], rows: readonly string[][]): string {
  const lines = [headings, headings.map(() => "---"), ...rows];
  return lines.map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}
