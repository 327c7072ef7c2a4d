import { join } from "node:path";
import { assertEquals, assertThrows } from "@std/assert";
import fs from "node:fs";
import { CommandError } from "../../../src/base/command_error.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { outputOf, writeInPlace } from "../../../src/server/cli/io/output_file.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { IS_WINDOWS, lacksSymlinks } from "../../support/system.ts";

Deno.test("writeInPlace() appends to a descriptor that the shell opened with >>", {
  ignore: IS_WINDOWS,
}, async () => {
  const path = `${tempDirectory()}/exports`;
  fs.writeFileSync(path, "first\n");
  const descriptor = fs.openSync(path, "a");
  try {
    const output = { kind: "descriptor", path: `/dev/fd/${descriptor}` };
    const chunks = ReadableStream.from([encodeUtf8("second\n")]);
    await writeInPlace(output, chunks, { signal: new AbortController().signal });
  } finally {
    fs.closeSync(descriptor);
  }
  assertEquals(fs.readFileSync(path, "utf8"), "first\nsecond\n");
});

Deno.test("outputOf() does not resolve a link that the system forbids following", {
  ignore: lacksSymlinks(),
}, () => {
  const directory = fs.realpathSync(tempDirectory());
  const link = `${directory}/link`;
  fs.symlinkSync("target", link);
  assertEquals(outputOf(link), { kind: "file", path: join(directory, "target") });
  // Linux does this for another user's link in /tmp, if fs.protected_symlinks is set.
  const { statSync } = fs;
  const denial = Object.assign(new Error("permission denied"), { code: "EACCES" });
  fs.statSync = (path, options) => {
    if (path === link) throw denial;
    return statSync(path, options);
  };
  try {
    assertThrows(() => outputOf(link), CommandError, "permission denied");
  } finally {
    fs.statSync = statSync;
  }
});

Deno.test("outputOf() rejects a directory", () => {
  assertThrows(() => outputOf(tempDirectory()), CommandError, "it is a directory, not a file");
});
