/**
 * `deno task start` prints the dashboard's address while the dashboard is still being built, and
 * hides the build's output. Until the first build has finished, that address shows its state.
 */
import { existsSync } from "node:fs";
import { messageOf } from "../src/base/error_message.ts";

const MARK = '<meta name="kvorum-build-status">';

/** Runs `build`, which writes `cluster.html` in `directory`. A built dashboard stays in use. */
export async function withStatusPage(directory: string, build: () => Promise<void>): Promise<void> {
  const path = `${directory}/cluster.html`;
  const isBuilt = existsSync(path) && !(await Deno.readTextFile(path)).includes(MARK);
  if (isBuilt) return await build();
  await Deno.mkdir(directory, { recursive: true });
  await Deno.writeTextFile(
    path,
    statusPage(
      "Building the dashboard…",
      "<p>The first build takes up to a minute, and this page then shows the dashboard. " +
        "If the build was interrupted, run <code>deno task build</code>.</p>",
    ),
  );
  try {
    await build();
  } catch (error) {
    const cause = messageOf(error).replaceAll("&", "&amp;").replaceAll("<", "&lt;");
    const body = `<p>Fix the cause and run <code>deno task build</code>.</p><pre>${cause}</pre>`;
    await Deno.writeTextFile(path, statusPage("The dashboard could not be built", body));
    throw error;
  }
}

function statusPage(heading: string, body: string): string {
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<meta http-equiv="refresh" content="2">
${MARK}
<title>Kvorum</title>
<link rel="stylesheet" href="style.css">
<link rel="icon" href="data:,">
<header><strong>Kvorum</strong></header>
<main class="guide"><section>
<h1>${heading}</h1>
<p>Kvorum is running and serves clients.</p>
${body}
</section></main>
</html>
`;
}
