/**
 * `own_copy_program.ts hold PATH shared|paged COMMAND…` copies its folder in a write transaction,
 * as a parallel copy would, and runs the command before it commits.
 * `own_copy_program.ts write PATH` tries to write. Both print how that write has ended.
 */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import process from "node:process";
import { FileDriver } from "../../../../src/backend/serverless/adapters/sqlite/file_driver.ts";

const [mode, path, kind, other, ...args] = process.argv.slice(2);
const driver = new FileDriver(path, kind === "paged");
// Without the `flock` program, as in a distroless image.
process.env.PATH = "/missing";
const outcome = await driver.transaction("write", (query) => {
  query(`CREATE TABLE ${mode} (id INTEGER)`);
  if (mode === "write") return "written\n";
  for (const name of readdirSync(dirname(path))) readFileSync(`${dirname(path)}/${name}`);
  return execFileSync(other, [...args, "write", path], { encoding: "utf8" });
}).catch(String);
process.stdout.write(outcome);
driver.close();
