/** Writes the reference of commands, flags, metrics and limits as Markdown, from the source. */
import * as limits from "../../src/base/limits.ts";
import { describeFlag, type FlagSpec } from "../../src/server/flags/flags.ts";
import type { ServeFlag } from "../../src/server/flags/serve_flag.ts";
import { SERVE_FLAG_SECTIONS } from "../../src/server/flags/serve_flags.ts";
import { IGNORED_FLAGS, REFUSED_FLAGS } from "../../src/server/flags/unsupported_flags.ts";
import { helpFor } from "../../src/server/help.ts";
import { fetchWhenReady } from "../release/fetch_when_ready.ts";
import { table } from "./markdown_table.ts";

/** The sections of the metrics page. The first prefix that matches a metric's name decides. */
const METRIC_GROUPS: readonly (readonly [title: string, prefix: RegExp])[] = [
  ["Kvorum", /^kvorum_/],
  ["Consensus and health", /^etcd_(?:server|cluster)_/],
  ["Store and disk", /^etcd_(?:disk|mvcc)_/],
  ["Network and requests", /^(?:etcd_network|grpc)_/],
  ["Leases, watches and other details", /^etcd_/],
  ["Process", /^/],
];

/** The help of every command, in the groups of `kvorum help`. */
export function commandSections(): string {
  const sections: string[] = [];
  let globalFlags = "";
  for (const [, title, list] of helpFor([]).matchAll(/^(\S.*):\n((?: {2}.*\n)+)/gm)) {
    sections.push(`## ${title}`);
    for (const [, name] of list.matchAll(/^ {2}(\S+(?: \S+)?) {2}/gm)) {
      const [help, shared = ""] = helpFor(name.split(" ")).split(/^(?=Global flags)/m);
      if (shared.length > globalFlags.length) globalFlags = shared;
      const text = name === "serve"
        ? `${block(help.split(/^(?=\S.*:\n {2}--)/m)[0])}\n\nSee [server flags](flags.md).`
        : block(help);
      sections.push(`### kvorum ${name}`, text);
    }
  }
  return ["## Global flags", block(globalFlags), ...sections].join("\n\n");
}

/** The flags of `kvorum serve`, in the sections of its help. */
export function flagTables(): string {
  const rowOf = (spec: ServeFlag) => [
    `\`--${spec.name}\`${spec.origin === "etcd" ? "" : " †"}`,
    spec.default === "" ? "" : `\`${spec.default}\``,
    plain(describeFlag(spec)),
  ];
  return Object.entries(SERVE_FLAG_SECTIONS).map(([title, specs]) =>
    `### ${title}\n\n${table(["Flag", "Default", "Meaning"], specs.map(rowOf))}`
  ).join("\n\n");
}

/** The flags of etcd that `kvorum serve` ignores or rejects, by reason. */
export function unsupportedFlagTable(kind: "ignored" | "rejected"): string {
  const specs: readonly FlagSpec[] = kind === "ignored" ? IGNORED_FLAGS : REFUSED_FLAGS;
  const rows = [...Map.groupBy(specs, ({ help }) => help)]
    .map(([help, group]) => [group.map(({ name }) => `\`--${name}\``).join(", "), plain(help)]);
  return table(["Flags", "Reason"], rows);
}

/** The constants of `src/base/limits.ts` that bound something, each with its comment. */
export async function limitTable(root: string): Promise<string> {
  const source = await Deno.readTextFile(`${root}/src/base/limits.ts`);
  const constant = /\/\*\*((?:(?!\*\/)[^])*)\*\/\nexport const (\w+_(?:MAX|LIMIT))\b/g;
  const rows = [...source.matchAll(constant)].map(([, comment, name]) => [
    `\`${name}\``,
    Number(limits[name as keyof typeof limits]).toLocaleString("en"),
    comment.replace(/\n \*/g, "").replace(/\{@linkcode (\S+)\}/g, "`$1`").trim(),
  ]);
  return table(["Constant", "Value", "Meaning"], rows);
}

/** The metrics that a member of the checkout at `root` serves. */
export async function metricTables(root: string): Promise<string> {
  const metrics = [
    ...(await scrapeMember(root)).matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\S+)$/gm),
  ]
    .map(([, name, help, type]) => ({ name, row: [`\`${name}\``, type, plain(help)] }))
    .sort((a, b) => a.name.localeCompare(b.name));
  const groups = Map.groupBy(metrics, ({ name }) => METRIC_GROUPS.find(([, it]) => it.test(name)));
  return METRIC_GROUPS.map((group) => {
    const rows = (groups.get(group) ?? []).map(({ row }) => row);
    return `## ${group[0]}\n\n${table(["Metric", "Type", "Meaning"], rows)}`;
  }).join("\n\n");
}

async function scrapeMember(root: string): Promise<string> {
  const listeners = [0, 1].map(() => Deno.listen({ hostname: "127.0.0.1", port: 0 }));
  const [clientUrl, peerUrl] = listeners.map(({ addr }) => `http://127.0.0.1:${addr.port}`);
  for (const listener of listeners) listener.close();
  const member = new Deno.Command(Deno.execPath(), {
    args: [
      ...["run", "--quiet", "-A", "src/server/main.ts", "serve", "--storage=memory"],
      `--listen-client-urls=${clientUrl}`,
      `--listen-peer-urls=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      "--log-level=error",
      "--exit-with-stdin",
    ],
    cwd: root,
    stdin: "piped",
  }).spawn();
  try {
    return await fetchWhenReady(`${clientUrl}/metrics`);
  } finally {
    await member.stdin.close();
    await member.status;
  }
}

/** Keeps the characters of a help text from being read as Markdown. */
function plain(text: string): string {
  return text.replace(/`[^`]*`|[*_[{<]|:\/\//g, (match) => match[0] === "`" ? match : `\\${match}`);
}

function block(text: string): string {
  return `\`\`\`text\n${text.trim()}\n\`\`\``;
}
