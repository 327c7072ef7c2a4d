/**
 * `api_report.txt` has the package's public surface, so that a reviewer sees each change of it.
 * API Extractor prints the types. Rewrite the file with `deno task api:rewrite`.
 */
import { assertEquals } from "@std/assert";
import denoJson from "../../deno.json" with { type: "json" };
import { NOT_ON_NPM } from "../../tools/release/library.ts";
import { run } from "../../tools/release/npm_package.ts";
import { npmProgram } from "../runtimes/npm_program.ts";
import { flagsOf, ROOT } from "../upgrade/releases.ts";
import { typedProject } from "./type_check.ts";

const PATH = `${ROOT}/tests/package/api_report.txt`;

/** Stands for the types of Deno, which the report only names. */
const RUNTIMES = "declare namespace Deno { interface Kv {} type KvKey = unknown }";

const SILENT = { default: { logLevel: "none" } };
const CONFIG = {
  projectFolder: ".",
  mainEntryPointFilePath: "all.d.ts",
  bundledPackages: [denoJson.name],
  compiler: {
    overrideTsconfig: {
      compilerOptions: { module: "nodenext", types: [] },
      files: ["all.d.ts", "runtimes.d.ts"],
    },
  },
  apiReport: { enabled: true, reportFolder: ".", includeForgottenExports: true },
  docModel: { enabled: false },
  dtsRollup: { enabled: false },
  newlineKind: "lf",
  messages: {
    compilerMessageReporting: SILENT,
    tsdocMessageReporting: SILENT,
    extractorMessageReporting: SILENT,
  },
};

/**
 * Each export and each type that it refers to. Each entry point is a namespace that lists names.
 */
async function typesReport(): Promise<string> {
  const cwd = await typedProject();
  const namespaces = Object.keys(denoJson.exports).filter((path) => !(path in NOT_ON_NPM))
    .map((path) => path.slice(1))
    .map((path) => [`kvorum${path.replaceAll(/\W/g, "_")}`, denoJson.name + path])
    .map(([name, specifier]) => `import * as ${name} from "${specifier}";\nexport { ${name} };\n`);
  Deno.writeTextFileSync(`${cwd}/all.d.ts`, namespaces.join(""));
  Deno.writeTextFileSync(`${cwd}/runtimes.d.ts`, RUNTIMES);
  Deno.writeTextFileSync(`${cwd}/package.json`, JSON.stringify({ name: "all", type: "module" }));
  Deno.writeTextFileSync(`${cwd}/api-extractor.json`, JSON.stringify(CONFIG));
  const extractor = await npmProgram("@microsoft/api-extractor", "7.61.4", "bin/api-extractor");
  await run("node", [extractor, "run", "--local"], { cwd });
  const [, code] = /^```ts\n(.*)^```/ms.exec(Deno.readTextFileSync(`${cwd}/all.api.md`))!;
  // Its comments are about release tags and missing exports, which this package does not use.
  return code.replaceAll(/^ *\/\/.*\n/gm, "").trim();
}

/** Each command, with one flag on each further line. */
async function commandsReport(): Promise<string> {
  const byCommand = Map.groupBy([...await flagsOf(ROOT)].sort(), (line) => line.split(" --")[0]);
  return [...byCommand].map(([command, [_itself, ...lines]]) =>
    [`kvorum ${command}`, ...lines.map((line) => `   ${line.slice(command.length)}`)].join("\n")
  ).join("\n\n");
}

Deno.test("the committed report of the public API is current", async () => {
  const report = `${await typesReport()}\n\n${await commandsReport()}\n`;
  if (Deno.env.has("KVORUM_REWRITE_DOCS")) Deno.writeTextFileSync(PATH, report);
  const committed = Deno.readTextFileSync(PATH);
  // The whole text would bury the difference.
  const [old, now] = [committed, report].map((text) => new Set(text.split("\n\n")));
  const advice = "The public API has changed. If you mean it, run: deno task api:rewrite";
  assertEquals([...now.difference(old)], [...old.difference(now)], advice);
});
