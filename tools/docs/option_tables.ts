/**
 * Writes the manual's tables of options, from the doc comments. It reads the source, because
 * `deno doc` leaves out the options that a type inherits from an unexported one.
 */
import { dirname, join } from "node:path";
import { table } from "./markdown_table.ts";

interface Option {
  readonly name: string;
  readonly comment: string;
}

const PROPERTY = /^ {2}\/\*\*((?:(?!\*\/)[^])*)\*\/\n {2}(?:readonly )?(\w+)\??[:(]/gm;
const BASE = /\b(Omit|Pick)<\s*(\w+),([^>]*)>|\b([A-Z]\w+)/g;
/** Options that only Kvorum's own tests set. */
const UNLISTED = ["clock", "prng"];

/**
 * The options of an interface, including those that it inherits.
 * @throws {Error} if the file at `path` neither declares nor imports that interface
 */
export function optionTable(path: string, type: string): string {
  const listed = optionsOf(path, type)
    .filter(({ name, comment }) => !UNLISTED.includes(name) && !comment.includes("@internal"));
  const rows = [...Map.groupBy(listed, ({ name }) => name).values()].map(([own]) => rowOf(own));
  return table(["Option", "Default", "Meaning"], rows);
}

function optionsOf(path: string, type: string): Option[] {
  const source = Deno.readTextFileSync(path);
  const declaration = new RegExp(`interface ${type}\\b([^{]*)\\{(\\}|[^]*?\\n\\})`).exec(source);
  if (declaration === null) {
    const from = new RegExp(`\\{[^}]*\\b${type}\\b[^}]*\\} from "(.*)"`).exec(source)?.[1];
    if (from === undefined) throw new Error(`${path} has no interface ${type}`);
    return optionsOf(join(dirname(path), from), type);
  }
  const [, heritage, body] = declaration;
  const own = [...body.matchAll(PROPERTY)].map(([, comment, name]) => ({ name, comment }));
  const inherited = [...heritage.matchAll(BASE)].flatMap(([, operator, operand, keys, base]) =>
    optionsOf(path, base ?? operand)
      .filter(({ name }) => !operator || keys.includes(`"${name}"`) === (operator === "Pick"))
  );
  return [...own, ...inherited];
}

function rowOf({ name, comment }: Option): string[] {
  const text = comment.replace(/\n\s*\*/g, " ").replace(/\s+/g, " ")
    .replace(/\{@link(?:code)? (\S+)\}/g, "`$1`");
  const [, meaning, fallback = "", remark = ""] = /^(.*?)(?:@default \{(.*)\}(.*))?$/.exec(text)!;
  return [`\`${name}\``, readable(fallback) + remark.trimEnd(), meaning.trim()];
}

/** Groups a number's digits, and shows a literal as code. */
function readable(value: string): string {
  if (/^\d+$/.test(value)) return Number(value).toLocaleString("en");
  return /^(["{].*|true|false|Infinity|console\.error)$/.test(value) ? `\`${value}\`` : value;
}
