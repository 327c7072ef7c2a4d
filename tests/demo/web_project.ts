/** A project that has the packed package and the frameworks that the manual uses with it. */
import { cpSync } from "node:fs";
import { dirname } from "node:path";
import { installedTarball } from "../package/installed.ts";
import { npmPackage } from "../runtimes/npm_program.ts";
import { tempDirectory } from "../support/temp_directory.ts";

/** Each package with its version, and the peers that must be installed beside it. */
const PACKAGES = {
  "@hono/deno": ["1.0.6", "hono@5.0.10"],
  "@vitejs/plugin-react": ["6.4.0"],
  "preact": ["11.3.1"],
  "react-dom": ["19.3.1", "react@19.3.1"],
  "svelte": ["5.66.0"],
  "vite-plugin-pwa": ["2.0.0", "vite@8.4.6"],
  "vue": ["3.5.49"],
  "zod": ["4.7.4"],
};

/** Returns a new directory in which the tarball and these packages are installed. */
export async function webProject(...names: (keyof typeof PACKAGES)[]): Promise<string> {
  const project = tempDirectory();
  const modules = `${project}/node_modules`;
  const installed = `${(await installedTarball()).project}/node_modules/@kvorum`;
  cpSync(installed, `${modules}/@kvorum`, { recursive: true });
  const dependencies: Record<string, string> = { "@kvorum/kvorum": "*" };
  for (const name of names) {
    const [version, ...peers] = PACKAGES[name];
    const cached = (await npmPackage(name, version, peers)).slice(0, -name.length);
    for (const each of [name, ...peers.map((peer) => peer.split("@")[0])]) {
      await Deno.mkdir(dirname(`${modules}/${each}`), { recursive: true });
      await Deno.symlink(`${cached}${each}`, `${modules}/${each}`);
      dependencies[each] = "*";
    }
  }
  await Deno.writeTextFile(
    `${project}/package.json`,
    JSON.stringify({ type: "module", dependencies }),
  );
  return project;
}
