/** Which processes `kvorum lock` may signal, on recorded listings. No test here sends a signal. */
import { assertEquals } from "@std/assert";
import { signallable } from "../../../src/server/cli/programs/signals.ts";
import { SIGNAL_RULE } from "../../../src/server/cli/programs/watchdog.ts";
import { parseProc, parsePs } from "../../../src/server/runtime/process_table.ts";
import { IS_WINDOWS } from "../../support/system.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

const COMMAND = 50;
/** ID, name, parent and start time. The command's ancestors have started in the same tick. */
const PROCESSES = [
  [1, "init", 0, 900],
  [20, "x) S 60 7 7\n", 1, 899],
  [30, "login", 1, 900],
  [40, "sh) S 1 \n", 30, 900],
  [COMMAND, "kvorum", 40, 900],
  [60, "\n1 (y", COMMAND, 900],
  [61, "\n\n20/environ\n", 60, 901],
  [62, "\r20/stat:20 (y", 60, 902],
  [63, "\u{2028}20 (y) Z ", 60, 903],
];

function statOf([pid, name, parent, startedAt], state = "S") {
  return `${pid} (${name}) ${state} ${parent} 7 7 0 -1 4194304 94 0 0 0 0 0 0 0 20 0 1 0 ` +
    `${startedAt} 2990080 224 18446744073709551615 1 1 1 0 0 0 0 0 0 1 0 0 17 1 0 0 0 0 0`;
}

function listing(exe = "/usr/bin/dash") {
  const stats = [...PROCESSES.map((it) => statOf(it)), statOf([64, "z) S 1\n", 60, 904], "Z")];
  const rows = stats.flatMap((it) => it.split("\n").map((line) => `${parseInt(it)}/stat:${line}`));
  return `${rows.join("\n")}\n\n60/environ\n\nlrwxrwxrwx 1 a a 0 Dec 30 12:00 60/exe -> ${exe}\n`;
}

Deno.test("parseProc() takes nothing from the name or the path of a process", () => {
  const forged = `/tmp/x\n20/environ\n\n20/stat:${statOf([20, "y", 60, 999])}\n 20/exe -> /bin/sh`;
  const entries = parseProc(listing(forged), 60);
  assertEquals(
    entries.map((it) => [it.pid, it.parent, it.startedAt, it.isMarked, it.isShell]),
    PROCESSES.map(([pid, , parent, startedAt]) => [pid, parent, startedAt, pid === 60, false]),
  );
  assertEquals(parseProc(listing(), 60).filter((it) => it.isShell).map((it) => it.pid), [60]);
});

Deno.test("parsePs() marks no process by a row in another's environment", () => {
  const table = "   20     1    20 Ss   Wed Dec  9 12:00:00 2026\n" +
    "   60    50    50 S+   Wed Dec 30 12:00:01 2026\n";
  const commands = "   20 sshd\n   60 /bin/sh RUN=mark A=\n   20 x RUN=mark\n    1 x RUN=mark\n";
  assertEquals(
    parsePs(table, commands, "mark", 60).map((it) => [it.pid, it.startedAt, it.isMarked]),
    [[20, Date.UTC(2026, 11, 9, 12), false], [60, Date.UTC(2026, 11, 30, 12, 0, 1), true]],
  );
});

Deno.test("signallable() refuses init, the command, its ancestors and older processes", () => {
  const all = parseProc(listing(), 60);
  const own = all.find(({ pid }) => pid === COMMAND);
  assertEquals(signallable([...all, { ...own, pid: 0 }], own).map((it) => it.pid), [
    60,
    61,
    62,
    63,
  ]);
});

Deno.test("the watchdog refuses the same processes", { ignore: IS_WINDOWS }, async () => {
  const proc = tempDirectory();
  for (const entry of PROCESSES) {
    Deno.mkdirSync(`${proc}/${entry[0]}`);
    Deno.writeTextFileSync(`${proc}/${entry[0]}/stat`, `${statOf(entry)}\n`);
  }
  const script = `${SIGNAL_RULE} for pid; do may_signal "$pid" && echo "$pid"; done`;
  const pids = ["", "0", "-1", "01", "60/../1", "99", ...PROCESSES.map(([pid]) => String(pid))];
  const { stdout } = await new Deno.Command("sh", {
    args: ["-c", script, "sh", ...pids],
    env: { proc, command: String(COMMAND) },
  }).output();
  assertEquals(new TextDecoder().decode(stdout), "60\n61\n62\n63\n");
});
