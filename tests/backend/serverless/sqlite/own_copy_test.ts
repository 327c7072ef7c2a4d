/** A process that copies its own SQLite file loses SQLite's locks on it, but not the store's. */
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { FileDriver } from "../../../../src/backend/serverless/adapters/sqlite/file_driver.ts";
import { run } from "../../../../tools/release/npm_package.ts";
import { bun, RUNTIMES, runtimesIgnored } from "../../../runtimes/runtimes.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

const MODULES = new URL("../../../../src/backend/serverless/adapters/sqlite/", import.meta.url);

async function bundled(name: string): Promise<string> {
  const program = `${tempDirectory()}/program.mjs`;
  const source = fileURLToPath(new URL(name, import.meta.url));
  await run(Deno.execPath(), ["bundle", "--quiet", `--output=${program}`, source]);
  return program;
}

/** Whether another process gets both locks for a write. */
function isWritableByOther(path: string): boolean {
  const script = `import { LockFile } from "${MODULES}lock_file.ts";
    import { DatabaseSync } from "node:sqlite";
    new LockFile(Deno.args[0], DatabaseSync).acquire("write");
    new DatabaseSync(Deno.args[0]).exec("BEGIN IMMEDIATE");`;
  const { success, stderr } = new Deno.Command(Deno.execPath(), { args: ["eval", script, path] })
    .outputSync();
  if (!success) assertStringIncludes(new TextDecoder().decode(stderr), "database is locked");
  return success;
}

for (const isExclusive of [false, true]) {
  Deno.test(`FileDriver keeps others out while its process copies the file, ${isExclusive ? "paged" : "shared"}`, async () => {
    const path = `${tempDirectory()}/store.db`;
    const driver = new FileDriver(path, isExclusive);
    try {
      for (const mode of ["write", "read"]) {
        const isWritable = await driver.transaction(mode, (query) => {
          query(mode === "write" ? "CREATE TABLE t (id INTEGER)" : "SELECT * FROM t");
          Deno.copyFileSync(path, `${path}.copy`);
          return isWritableByOther(path);
        });
        assertEquals(isWritable, false);
      }
      assertEquals(isWritableByOther(path), !isExclusive);
    } finally {
      driver.close();
    }
  });
}

Deno.test("a paged FileDriver keeps others out after its process has copied the whole folder", async () => {
  const [folder, copies] = [tempDirectory(), tempDirectory()];
  const path = `${folder}/store.db`;
  const script = `import { FileDriver } from "${MODULES}file_driver.ts";
    const write = (isPaged) => new FileDriver(Deno.args[0], isPaged)
      .transaction("write", (query) => query("DELETE FROM t")).then(() => "written", String);
    console.log(await write(Deno.args[1] === "paged"));`;
  const writeByOther = async (mode) => {
    const args = ["eval", script, path, mode];
    return new TextDecoder().decode(
      (await new Deno.Command(Deno.execPath(), { args }).output()).stdout,
    );
  };
  const driver = new FileDriver(path, true);
  try {
    await driver.transaction("write", (query) => query("CREATE TABLE t (id INTEGER)"));
    for (const { name } of Deno.readDirSync(folder)) {
      Deno.copyFileSync(`${folder}/${name}`, `${copies}/${name}`);
    }
    for (const outcome of await Promise.all(["paged", "shared"].map(writeByOther))) {
      assertStringIncludes(outcome, "a paged store allows only one");
    }
  } finally {
    driver.close();
  }
  assertEquals(await writeByOther("paged"), "written\n");
});

Deno.test("a copy of the whole folder during a transaction lets no other process in", {
  ignore: runtimesIgnored,
}, async () => {
  const program = await bundled("own_copy_program.ts");
  const commands = [[Deno.execPath(), "run", "-A", "--no-lock", program]];
  for (const [, executable] of RUNTIMES) commands.push([await executable(), program]);
  const inWorker = program.replace("program.mjs", "worker.mjs");
  Deno.copyFileSync(program, inWorker);
  commands.push([await bun(), inWorker]);
  const cases = commands.flatMap(([holder, ...args], at) =>
    ["shared", "paged"].map(async (kind, shift) => {
      const other = commands[(at + shift + 1) % commands.length];
      const words = [...args, "hold", `${tempDirectory()}/store.db`, kind, ...other];
      const { stdout, stderr } = await new Deno.Command(holder, { args: words }).output();
      return [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
    })
  );
  for (const [outcome, warnings] of await Promise.all(cases)) {
    assertMatch(outcome, /has locked the file|a paged store allows only one/);
    assertEquals(warnings, "");
  }
});

Deno.test("a terminated worker leaves no lock behind", { ignore: runtimesIgnored }, async () => {
  const program = await bundled("worker_program.ts");
  for (const [, executable] of RUNTIMES) {
    for (const kind of ["shared", "paged"]) {
      const args = [program, `${tempDirectory()}/store.db`, kind];
      assertEquals(await run(await executable(), args), "written");
    }
  }
});
