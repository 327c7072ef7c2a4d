/**
 * The CPU time of React's hooks in Chromium, beside plain state that makes the same calls itself.
 *
 * deno task bench hooks [--rounds N]
 *
 * The scene `keys` mounts and unmounts 300 `useKey` hooks, whereas its peer reads one range. The
 * scene `typing` saves 20 keystrokes in a document of 50 kB. The time is that of the page's main
 * thread, and the first round is discarded.
 */
import { webProject } from "../tests/demo/web_project.ts";
import { npmProgram } from "../tests/runtimes/npm_program.ts";
import { ChromiumPage } from "../tests/support/chromium.ts";
import { LocalCluster } from "../tests/support/local_cluster.ts";
import { sleep } from "../tests/support/sleep.ts";
import { tempDirectory } from "../tests/support/temp_directory.ts";
import { integerFlag } from "../tools/program.ts";
import { run } from "../tools/release/npm_package.ts";
import { say } from "../tools/say.ts";
import { Site } from "../tests/host/browser/site.ts";
import { meterMainThread } from "./support/main_thread.ts";
import { compared } from "./support/ratios.ts";

/** The time in which an unmounted scene cancels its watches. */
const SETTLE_MS = 300;

const cwd = await webProject("react-dom");
await Deno.copyFile(new URL("support/hooks_page.js", import.meta.url), `${cwd}/page.js`);
const esbuild = await npmProgram("@esbuild/linux-x64", "0.28.2", "bin/esbuild");
const script = await run(esbuild, ["--bundle", "--minify", "--format=esm", "page.js"], { cwd });

await using cluster = new LocalCluster(1, ["--cors", "*"]);
await cluster.start();
await using site = await Site.open({}, "<!doctype html>");
await using chromium = await ChromiumPage.open(tempDirectory(), site.url);
const { page } = chromium;
await page.addScriptTag({ type: "module", content: script });
await page.waitForFunction("globalThis.fill");
await page.evaluate(`fill("${cluster.members[0].clientUrl}")`);
const cpuMs = await meterMainThread(chromium);

async function measure(scene: string, isHooked: boolean): Promise<number> {
  const startMs = await cpuMs();
  await page.evaluate(`${scene}(${isHooked})`);
  await sleep(SETTLE_MS);
  return await cpuMs() - startMs;
}

say("CPU ms, hooks / plain state");
for (const scene of ["keys", "typing"]) {
  const [hooked, plain]: number[][] = [[], []];
  while (hooked.length <= integerFlag("rounds", 9)) {
    hooked.push(await measure(scene, true));
    plain.push(await measure(scene, false));
  }
  say(`${scene.padEnd(8)} ${compared(hooked.slice(1), plain.slice(1), 1)}`);
}
