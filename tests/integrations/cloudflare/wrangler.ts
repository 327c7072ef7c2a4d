import { npmProgram } from "../../runtimes/npm_program.ts";
import { node } from "../../runtimes/runtimes.ts";
import { freePorts } from "../../support/free_ports.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";

/** Wrangler must contact no service of Cloudflare's. */
export const OFFLINE: Readonly<Record<string, string>> = {
  WRANGLER_SEND_METRICS: "false",
  WRANGLER_SEND_ERROR_REPORTS: "false",
  WRANGLER_HIDE_BANNER: "true",
  WRANGLER_NO_SKILLS_UPDATE_PROMPTS: "true",
  CLOUDFLARE_CF_FETCH_ENABLED: "false",
  DO_NOT_TRACK: "1",
};

/** Runs `wrangler dev` on a project, with new storage, until the result is disposed. */
export async function wranglerDev(project: string): Promise<AsyncDisposable & { url: string }> {
  const wrangler = await npmProgram("wrangler", "4.180.0", "bin/wrangler.js");
  const [port, inspectorPort] = freePorts(2);
  const home = tempDirectory();
  const child = new Deno.Command(await node(), {
    args: [
      wrangler,
      "dev",
      `--cwd=${project}`,
      "--ip=127.0.0.1",
      `--port=${port}`,
      `--inspector-port=${inspectorPort}`,
      `--persist-to=${home}/state`,
    ],
    env: { ...OFFLINE, XDG_CONFIG_HOME: home },
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  let output = "";
  let hasExited = false;
  const logged = [child.stdout, child.stderr].map(async (stream) => {
    for await (const text of stream.pipeThrough(new TextDecoderStream())) output += text;
  });
  const exited = child.status.then(() => hasExited = true);
  const stop = async () => {
    if (!hasExited) child.kill("SIGTERM");
    await Promise.all([exited, ...logged]);
  };
  try {
    await until(() => hasExited || output.includes("Ready on"));
    if (hasExited) throw new Error(`wrangler dev exited: ${output}`);
  } catch (error) {
    await stop();
    throw error;
  }
  return { url: `http://127.0.0.1:${port}`, [Symbol.asyncDispose]: stop };
}
