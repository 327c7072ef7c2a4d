import { assertEquals, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { ownDenoCache } from "../../../support/own_deno_cache.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

async function runProgram(
  name: string,
  limitKiB: number | "unlimited",
  ...rest: string[]
): Promise<string> {
  const script = `trap '' XFSZ; ulimit -f ${limitKiB}; exec "$@"`;
  const program = fileURLToPath(new URL(name, import.meta.url));
  const deno = [Deno.execPath(), "run", "-qA", "--no-code-cache", program];
  const args = ["-c", script, "-", ...deno, ...rest];
  const { stdout, stderr } = await new Deno.Command("bash", { args, env: ownDenoCache() }).output();
  return new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
}

Deno.test("a paged file at the process's size limit deletes at once, and opens again", async () => {
  const fill = (putCount: number, limitKiB: number | "unlimited") =>
    runProgram("paged_full_program.ts", limitKiB, `${tempDirectory()}/store.db`, `${putCount}`);
  // Fills Deno's caches, which the limit would keep it from writing.
  await fill(1, "unlimited");
  assertMatch(
    await fill(999, 16_000),
    /^(RESOURCE_EXHAUSTED|FAILED_PRECONDITION)\n0 lost\n50000\n$/,
  );
});

Deno.test("without room for two reserves, the file stops growing and its journal gets the whole reserve", async () => {
  const path = `${tempDirectory()}/store.db`;
  const renew = async (limitKiB: number | "unlimited") => [
    await runProgram("reserve_program.ts", limitKiB, path),
    Deno.statSync(`${path}-reserve`).size,
  ];
  assertEquals(await renew("unlimited"), ["PRAGMA max_page_count = 4294967294", 4 * 2 ** 20]);
  assertEquals(await renew(8_000), ["PRAGMA max_page_count = 1", 0]);
});
