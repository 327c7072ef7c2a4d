import { assertEquals } from "@std/assert";
import {
  LogPipe,
  QUEUED_LENGTH_MAX,
  STALLED_MS,
} from "../../../../src/server/serve/monitoring/log_pipe.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { turn } from "../../../support/until.ts";

/** A pipe whose writes block until `resume` is called. */
function stalledPipe() {
  const clock = new ManualClock();
  const written: string[] = [];
  const { promise, resolve: resume } = Promise.withResolvers<void>();
  const writer = {
    write: (text: string) => promise.then(() => void written.push(text)),
    writeSync: (text: string) => void written.push(text),
  };
  return { clock, written, resume, pipe: new LogPipe(writer, clock, (count) => `lost ${count}\n`) };
}

Deno.test("LogPipe queues within its limit, and counts the lines that it drops", async () => {
  const { written, resume, pipe } = stalledPipe();
  pipe.write("first\n");
  await turn();
  const line = "x".repeat(QUEUED_LENGTH_MAX / 4 - 1) + "\n";
  for (let i = 0; i < 7; i++) pipe.write(line);
  resume();
  await pipe.flush();
  pipe.write("last\n");
  await pipe.flush();
  assertEquals(written, ["first\n", `${line.repeat(4)}lost 3\n`, "last\n"]);
});

Deno.test("LogPipe writes the last line before an immediate exit", () => {
  const { written, pipe } = stalledPipe();
  pipe.write("fatal\n");
  pipe.flushSync();
  assertEquals(written, ["fatal\n"]);
});

Deno.test("LogPipe writes the last line before an exit that follows a quiet period", async () => {
  const { clock, written, resume, pipe } = stalledPipe();
  resume();
  pipe.write("started\n");
  await pipe.flush();
  clock.advance(10 * STALLED_MS);
  pipe.write("fatal\n");
  pipe.flushSync();
  assertEquals(written, ["started\n", "fatal\n"]);
});

Deno.test("LogPipe.startWriting() hands lines over within the turn, and never blocks", async () => {
  const calls: string[] = [];
  const writer = {
    write: (text: string) => (calls.push(text), new Promise<void>(() => {})),
    writeSync: () => void calls.push("blocked"),
  };
  const pipe = new LogPipe(writer, new ManualClock(), String);
  for (const line of ["first\n", "second\n"]) {
    pipe.write(line);
    pipe.startWriting();
    assertEquals(calls, ["first\n"]);
  }
  await turn();
  assertEquals(calls, ["first\n"]);
});

Deno.test("LogPipe does not wait for a stalled reader at exit", async () => {
  const { clock, written, pipe } = stalledPipe();
  pipe.write("first\n");
  await turn();
  pipe.write("second\n");
  const flushed = pipe.flush();
  clock.advance(STALLED_MS);
  await flushed;
  pipe.flushSync();
  assertEquals(written, []);
});
