/** Generates shell completion scripts from the command table. */
import type { FlagSpec } from "../flags/flags.ts";
import type { Command } from "./command.ts";

/** A completion candidate and its description. */
interface Word {
  readonly text: string;
  readonly help: string;
}

/** The candidates after a command, after a group such as `member`, or at the start. */
interface CompletionPoint {
  readonly path: string;
  /** Whether `path` is a complete command, so that the candidates are its flags. */
  readonly isCommand: boolean;
  readonly words: readonly Word[];
}

/** The script generator of each supported shell. */
export const SHELLS: Readonly<Record<string, (points: readonly CompletionPoint[]) => string>> = {
  bash: bashScript,
  zsh: zshScript,
  fish: fishScript,
};

/**
 * All completion points. `others` names further top-level commands, whose flags are not completed.
 */
export function completionPointsOf(
  commands: readonly Command[],
  others: readonly string[],
  shared: readonly FlagSpec[],
): CompletionPoint[] {
  const groups = new Map<string, Word[]>([["", others.map((text) => ({ text, help: "" }))]]);
  for (const { name, help } of commands) {
    const [first, second] = name.split(" ");
    const top = groups.get("") as Word[];
    const isNew = top.every(({ text }) => text !== first);
    if (isNew) top.push({ text: first, help: second === undefined ? help : "" });
    if (second !== undefined) {
      groups.set(first, [...groups.get(first) ?? [], { text: second, help }]);
    }
  }
  const partial = [...groups].map(([path, words]) => ({ path, isCommand: false, words }));
  const whole = commands.map(({ name, flags = [] }) => ({
    path: name,
    isCommand: true,
    words: [...flags, ...shared].map((flag) => ({ text: `--${flag.name}`, help: flag.help })),
  }));
  return [...partial, ...whole];
}

function cases(points: readonly CompletionPoint[], action: (words: string) => string): string {
  return points.map(({ path, isCommand, words }) => {
    const pattern = isCommand && !path.includes(" ") ? `"${path}"|"${path} "*` : `"${path}"`;
    return `    ${pattern}) ${action(words.map(({ text }) => text).join(" "))} ;;`;
  }).join("\n");
}

function bashScript(points: readonly CompletionPoint[]): string {
  return `# Completion for bash: source <(kvorum completion bash)
_kvorum() {
  local path="" words=""
  [ "$COMP_CWORD" -gt 1 ] && path="\${COMP_WORDS[1]}"
  [ "$COMP_CWORD" -gt 2 ] && path="$path \${COMP_WORDS[2]}"
  case "$path" in
${cases(points, (words) => `words="${words}"`)}
  esac
  COMPREPLY=($(compgen -W "$words" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -F _kvorum kvorum
`;
}

function zshScript(points: readonly CompletionPoint[]): string {
  return `#compdef kvorum
# Completion for zsh: source <(kvorum completion zsh)
_kvorum() {
  local path_=""
  (( CURRENT > 2 )) && path_="\${words[2]}"
  (( CURRENT > 3 )) && path_="$path_ \${words[3]}"
  case "$path_" in
${cases(points, (words) => `compadd -- ${words}`)}
  esac
}
compdef _kvorum kvorum
`;
}

function fishScript(points: readonly CompletionPoint[]): string {
  const lines = points.flatMap(({ path, isCommand, words }) =>
    words.map(({ text, help }) => {
      const description = help === "" ? "" : ` -d '${help.replaceAll("'", "\\'")}'`;
      const word = isCommand ? `-l ${text.slice(2)}` : `-f -a ${text}`;
      return `complete -c kvorum -n '${
        fishCondition(path, isCommand, words)
      }' ${word}${description}`;
    })
  );
  return `# Completion for fish: kvorum completion fish | source\n${lines.join("\n")}\n`;
}

function fishCondition(path: string, isCommand: boolean, words: readonly Word[]): string {
  if (path === "") return "__fish_use_subcommand";
  const seen = path.split(" ").map((part) => `__fish_seen_subcommand_from ${part}`).join("; and ");
  if (isCommand) return seen;
  return `${seen}; and not __fish_seen_subcommand_from ${words.map(({ text }) => text).join(" ")}`;
}
