/** The install guide's commands, with the newest npm. */
import { assert, assertEquals, assertNotMatch } from "@std/assert";
import { dirname } from "node:path";
import { newestNpm, node, runtimesIgnored as ignore } from "../runtimes/runtimes.ts";
import { IS_FULL } from "../support/size.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { installedTarball } from "./installed.ts";
import { cloneCheckout, Project, ROOT } from "./project.ts";

const GUIDE = Deno.readTextFileSync(`${ROOT}/docs/start/install.md`);

/** The guide's text that matches a pattern. */
function fromGuide(pattern) {
  const match = pattern.exec(GUIDE);
  assert(match !== null, `The install guide lacks ${pattern}`);
  return match[1];
}

/** An empty project, whose PATH starts with Node.js, and the newest npm and npx. */
async function newProject() {
  const [bin, npm] = [tempDirectory(), await newestNpm()];
  await Deno.symlink(await node(), `${bin}/node`);
  await Deno.symlink(npm, `${bin}/npm`);
  await Deno.symlink(`${dirname(npm)}/npx-cli.js`, `${bin}/npx`);
  const project = new Project(tempDirectory(), {
    PATH: `${bin}:${Deno.env.get("PATH")}`,
    npm_config_audit: "false",
    npm_config_fund: "false",
    // The suite may run under npx, whose variables describe an older npm.
    npm_execpath: "",
  });
  await project.write("package.json", "{}");
  return project;
}

const assertWorks = async (project) =>
  project.assertWorks([`${project.directory}/node_modules/.bin/kvorum`], [await node()]);

Deno.test("the newest npm installs the tarball, and warns of no script", { ignore }, async () => {
  const project = await newProject();
  const { tarball } = await installedTarball();
  const output = await project.run("sh", "-c", 'npm install --omit=optional "$0" 2>&1', tarball);
  assertNotMatch(output, /script/);
  await assertWorks(project);
});

// An install from git builds the package again.
if (IS_FULL) {
  Deno.test("the newest npm installs from git, and again with npm ci", { ignore }, async () => {
    const project = await newProject();
    const clone = `${tempDirectory()}/kvorum`;
    await cloneCheckout(clone);
    const install = fromGuide(/^(npm install .*git\+file:.*)$/m);
    await project.run("sh", "-c", install.replace("/path/to/kvorum", clone));
    await assertWorks(project);

    await project.write(".npmrc", fromGuide(/the line `(.*?)`/));
    await project.run("sh", "-c", "npm ci");
    const program = 'console.log(typeof (await import("@kvorum/kvorum")).connect)';
    assertEquals(await project.run(await node(), "--eval", program), "function\n");
  });
}
