import { tempDirectory } from "./temp_directory.ts";

/**
 * Returns the variable that gives a Deno process its own cache databases until the test ends.
 * Downloads and compiled modules stay shared.
 *
 * Deno deletes a database that it cannot write, as under `ulimit -f`. While another process has
 * the deleted one open, every later process fails to open its successor, and says so on a terminal.
 */
export function ownDenoCache(): { DENO_DIR: string } {
  const info = new Deno.Command(Deno.execPath(), { args: ["info", "--json"] }).outputSync();
  const { denoDir } = JSON.parse(new TextDecoder().decode(info.stdout));
  const directory = tempDirectory();
  for (const shared of ["npm", "dl", "gen"]) {
    Deno.mkdirSync(`${denoDir}/${shared}`, { recursive: true });
    Deno.symlinkSync(`${denoDir}/${shared}`, `${directory}/${shared}`);
  }
  return { DENO_DIR: directory };
}
