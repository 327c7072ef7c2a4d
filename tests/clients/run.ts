/**
 * Runs each client at full speed alongside watches: `deno task clients --seconds 10 --languages
 * python,go`. Skips, and reports, languages that cannot be built.
 */
import { messageOf } from "../../src/base/error_message.ts";
import { parseFlags } from "../../src/server/flags/flags.ts";
import { checkArguments } from "../../tools/program.ts";
import { say } from "../../tools/say.ts";
import { LANGUAGES, LoadProgram } from "./programs.ts";
import { loadOneMember } from "./load_one_member.ts";

checkArguments(import.meta.url);

const flags = parseFlags([
  { name: "seconds", kind: "number", default: "10", help: "how long each of them runs" },
  { name: "languages", kind: "string", default: LANGUAGES.join(), help: "whose clients" },
], Deno.args);
const wanted = flags.get("languages").split(",");
for (const language of LANGUAGES.filter((language) => wanted.includes(language))) {
  let program: LoadProgram;
  try {
    program = await LoadProgram.build(language);
  } catch (error) {
    say(`${language}: skipped: ${messageOf(error)}`);
    continue;
  }
  await using _program = program;
  const { puts, events, failures } = await loadOneMember(program, flags.number("seconds"), 0);
  say(`${language}: ${puts} puts, ${events} events for each watch, ${failures.length} failures`);
  for (const failure of failures.slice(0, 10)) say(`  ${failure}`);
  if (failures.length > 0 || events !== puts) Deno.exitCode = 1;
}
