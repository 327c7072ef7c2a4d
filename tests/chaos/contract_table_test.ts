import { assertEquals } from "@std/assert";
import { contractTables } from "./contract_table.ts";
import { HOSTS } from "./hosts/mod.ts";
import { WORKLOADS } from "./workload_list.ts";
import { CONTRACT_RUNS } from "../../tools/contract_runs.ts";
import { FAULTS } from "./host.ts";

const PAGE = new URL("README.md", import.meta.url);
const GENERATED = /(?<=<!-- deno-fmt-ignore-start -->\n\n).*(?=\n\n<!-- deno-fmt-ignore-end -->)/s;

Deno.test("the README's table of guarantees by host is current", () => {
  const tables = contractTables(HOSTS, WORKLOADS);
  if (Deno.env.has("KVORUM_REWRITE_CONTRACT")) {
    Deno.writeTextFileSync(PAGE, Deno.readTextFileSync(PAGE).replace(GENERATED, () => tables));
  }
  const [current] = GENERATED.exec(Deno.readTextFileSync(PAGE))!;
  assertEquals(current, tables, "run: deno task contract:rewrite");
});

Deno.test("a host omits only workloads that exist", () => {
  const omitted = HOSTS.flatMap(({ omittedWorkloads = {} }) => Object.keys(omittedWorkloads));
  assertEquals(omitted.filter((name) => !WORKLOADS.some((it) => it.name === name)), []);
});

Deno.test("CI runs every host, and some host has each fault", () => {
  assertEquals(CONTRACT_RUNS.filter((run) => !run.includes(" ")), HOSTS.map(({ name }) => name));
  const injected = HOSTS.flatMap(({ faults }) =>
    Object.keys(faults).filter((fault) => typeof faults[fault] === "function")
  );
  assertEquals(new Set(injected), new Set(Object.keys(FAULTS)));
});
