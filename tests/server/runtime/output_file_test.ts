import { assertEquals } from "@std/assert";
import { openOutputSync } from "../../../src/server/runtime/output_file.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

Deno.test(
  "openOutputSync() needs only write permission",
  { permissions: { write: true } },
  () => {
    const path = `${tempDirectory()}/log`;
    for (const byteLength of [0, 3, 6]) {
      const file = openOutputSync(path);
      file.writeSync(Uint8Array.of(1, 2, 10));
      file.close();
      assertEquals([file.isRegular, file.byteLength], [true, byteLength]);
    }
  },
);
