import { assertRejects } from "@std/assert";
import { EMPTY_TIP } from "../../../../src/backend/serverless/database.ts";
import { StoreDataError } from "../../../../src/backend/serverless/errors.ts";
import { DenoKvFile } from "../../../../src/server/serve/data/deno_kv_file.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { IS_WINDOWS } from "../../../support/system.ts";

Deno.test("DenoKvFile serves no read and acknowledges no write after its file is replaced", {
  ignore: IS_WINDOWS,
}, async () => {
  const path = `${tempDirectory()}/store.kv`;
  using kv = await Deno.openKv(path);
  const database = new DenoKvFile(kv, "default", path);
  await database.read(1);
  Deno.writeTextFileSync(`${path}.new`, "");
  Deno.renameSync(`${path}.new`, path);
  const append = { after: EMPTY_TIP, entryId: "a", bytes: Uint8Array.of(1), takenMail: [] };
  await assertRejects(() => database.append(append), StoreDataError, "replaced");
  await assertRejects(() => database.read(1), StoreDataError, "replaced");
});
