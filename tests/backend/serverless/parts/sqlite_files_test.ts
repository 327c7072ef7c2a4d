import { assertEquals, assertThrows } from "@std/assert";
import { DatabaseRejectedError } from "../../../../src/backend/serverless/errors.ts";
import {
  createPrivateFile,
  isLackOfSpace,
  lackOfSpace,
  prepareJournal,
  shareCompanions,
  sizeOf,
  truncationOf,
} from "../../../../src/backend/serverless/adapters/sqlite/files.ts";
import {
  ownershipError,
  takeOwnership,
} from "../../../../src/backend/serverless/adapters/sqlite/sole_owner.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { IS_WINDOWS, lacksSymlinks } from "../../../support/system.ts";

Deno.test("truncationOf() tells the remains of a database from an unfinished new one", () => {
  const path = `${tempDirectory()}/db`;
  const isTruncated = (file: string, byteLength: number, pageCount = 0) => {
    const bytes = new Uint8Array(byteLength);
    if (pageCount > 0) bytes[19] = pageCount;
    Deno.writeFileSync(file, bytes);
    return truncationOf(path) !== null;
  };
  assertEquals([512, 511, 1, 0].map((size) => isTruncated(path, size)), [false, true, true, false]);
  const journal = `${path}-journal`;
  assertEquals(
    [isTruncated(journal, 0), isTruncated(journal, 28), isTruncated(journal, 28, 1)],
    [true, false, true],
  );
});

Deno.test("only a file that a group shares gets its journal in advance, with its mode", {
  ignore: IS_WINDOWS,
}, () => {
  const path = `${tempDirectory()}/db`;
  createPrivateFile(path);
  shareCompanions(path);
  assertEquals(sizeOf(`${path}-journal`), null);
  Deno.chmodSync(path, 0o660);
  shareCompanions(path);
  assertEquals(Deno.statSync(`${path}-journal`).mode! & 0o777, 0o660);
  Deno.writeTextFileSync(`${path}-journal`, "hot");
  assertEquals(Deno.readTextFileSync(prepareJournal(path)), "hot");
});

Deno.test("createPrivateFile() names a link to a missing file", { ignore: lacksSymlinks() }, () => {
  const directory = tempDirectory();
  Deno.symlinkSync(`${directory}/missing`, `${directory}/db`, { type: "file" });
  assertThrows(
    () => createPrivateFile(`${directory}/db`),
    DatabaseRejectedError,
    "link to a missing",
  );
});

Deno.test("the probe for space leaves no file, and knows each runtime's errors", () => {
  const directory = tempDirectory();
  Deno.writeTextFileSync(`${directory}/db-probe`, "left by a crash");
  assertEquals(lackOfSpace(`${directory}/db`, 100), null);
  assertEquals([...Deno.readDirSync(directory)], []);
  const errors = [
    ...["EDQUOT", "EFBIG", "ENOSPC"].map((code) => ({ code })),
    ...["Disk quota exceeded", "Unknown system error -122", "File too large", "No space left"].map((
      message,
    ) => new Error(message)),
  ];
  assertEquals([...errors, { code: "EIO" }].filter(isLackOfSpace), errors);
});

Deno.test("an owner keeps a private reserve of 4 MiB, which explains its lock to others", () => {
  const path = `${tempDirectory()}/db`;
  assertEquals([false, true].map((isOwner) => ownershipError(path, isOwner) !== null), [
    false,
    true,
  ]);
  const connection = { exec() {} } as never;
  takeOwnership(connection, path);
  Deno.truncateSync(`${path}-reserve`, 0);
  assertEquals(ownershipError(path, false) instanceof DatabaseRejectedError, true);
  takeOwnership(connection, path);
  const { size, mode } = Deno.statSync(`${path}-reserve`);
  assertEquals(size, 4 * 2 ** 20);
  if (!IS_WINDOWS) assertEquals(mode! & 0o777, 0o600);
});
