/** The layout of `--help`. */
import { describeFlag, type FlagSpec } from "./flags.ts";

const LINE_WIDTH = 100;

/** A command line that works as pasted, and what it is for. */
export type Example = readonly [purpose: string, commandLine: string];

/** What `kvorum COMMAND --help` says about a command, apart from its flags. */
export interface CommandHelp {
  /** One or two words, such as `get` or `member add`. */
  readonly name: string;
  /** The positional arguments. */
  readonly usage: string;
  /** An imperative summary for the command list: capitalized, without a full stop. */
  readonly help: string;
  /** Details, limits and exit codes. A blank line separates paragraphs. */
  readonly description?: string;
  readonly examples?: readonly Example[];
}

/** Flags by the heading under which they are listed. */
export type FlagSections = Readonly<Record<string, readonly FlagSpec[]>>;

/** The help page of one command. */
export function formatHelp(command: CommandHelp, sections: FlagSections): string {
  const { name, usage, help, description = "", examples = [] } = command;
  const flagSections = Object.entries(sections).filter(([, specs]) => specs.length > 0);
  const [positional, program] = usage.split(/ ?(?=\[-- )/);
  const call = ["kvorum", name, positional, flagSections.length > 0 ? "[flags]" : "", program];
  const exampleBlocks = examples.map(([purpose, commandLine]) =>
    `# ${purpose}\n${commandLine}`.replace(/^(?=.)/gm, "  ")
  );
  return [
    `${help}.`,
    `Usage: ${call.filter(Boolean).join(" ")}`,
    ...description.split("\n\n").map((paragraph) => wrap(paragraph, 0)),
    examples.length === 0 ? "" : `Examples:\n${exampleBlocks.join("\n\n")}`,
    ...flagSections.map(([heading, specs]) => `${heading}:\n${formatList(specs.map(flagRow))}`),
  ].filter(Boolean).join("\n\n") + "\n";
}

/** Two aligned columns, the second of which wraps. */
export function formatList(rows: readonly (readonly [term: string, text: string])[]): string {
  const width = Math.max(...rows.map(([term]) => term.length)) + 2;
  return rows.map(([term, text]) => `  ${term.padEnd(width)}${wrap(text, width + 2)}`).join("\n");
}

function flagRow(spec: FlagSpec): [string, string] {
  const isOff = /^(|false|0|0s)$/.test(spec.default);
  return [`--${spec.name}`, describeFlag(spec) + (isOff ? "" : ` Default: ${spec.default}`)];
}

/** Breaks text into lines that start at column `indent`; the caller indents the first. */
function wrap(text: string, indent: number): string {
  const lines: string[] = [];
  for (const word of text.split(/\s+/)) {
    const last = lines.at(-1);
    if (last === undefined || indent + last.length + word.length >= LINE_WIDTH) lines.push(word);
    else lines[lines.length - 1] += ` ${word}`;
  }
  return lines.join(`\n${" ".repeat(indent)}`);
}
