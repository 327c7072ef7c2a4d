import { assertEquals } from "@std/assert";
import fs from "node:fs";
import { writeAllSync } from "../../../src/server/runtime/stdio.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

Deno.test("writeAllSync() repeats no bytes when a non-blocking pipe fills up", async () => {
  const path = `${tempDirectory()}/pipe`;
  assertEquals((await new Deno.Command("mkfifo", { args: [path] }).output()).code, 0);
  // More than a pipe holds, and no part of it equals another.
  const text = Array.from({ length: 40_000 }, (_, i) => i).join();
  const descriptor = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_NONBLOCK);
  const script = 'exec < "$0"; echo; sleep 0.1; head -c 100000 > "$0.out"; cat > /dev/null';
  await using reader = new Deno.Command("sh", { args: ["-c", script, path], stdout: "piped" })
    .spawn();
  for await (const _opened of reader.stdout) break;
  try {
    writeAllSync(descriptor, new TextEncoder().encode(text));
  } catch (error) {
    assertEquals(error.code, "EAGAIN");
  } finally {
    fs.closeSync(descriptor);
  }
  await reader.status;
  const received = Deno.readTextFileSync(`${path}.out`);
  assertEquals([received.length > 0, text.startsWith(received)], [true, true]);
});
