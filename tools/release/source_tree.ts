import { cp } from "node:fs/promises";
import { writeJson } from "./npm_package.ts";

/** What the packages are built from. */
const PATHS = [
  "mod.ts",
  "src",
  "demo",
  "tests/simulator",
  "tests/support",
  "tools/release/command",
  "README.md",
  "LICENSE",
  "deno.lock",
];

/**
 * A temporary copy of the checkout without `std/`, the workspace that stands in for `@std` where
 * JSR is unreachable. Whatever is built from it takes `@std` from JSR.
 */
export class SourceTree implements AsyncDisposable {
  readonly root: string;

  private constructor(root: string) {
    this.root = root;
  }

  /** Copies the checkout at `checkout`. */
  static async copyOf(checkout: string): Promise<SourceTree> {
    const root = await Deno.makeTempDir({ prefix: "kvorum-source-" });
    for (const path of PATHS) {
      await cp(`${checkout}/${path}`, `${root}/${path}`, { recursive: true });
    }
    const { workspace: _std, tasks: _tasks, lint: _lint, ...config } = JSON.parse(
      await Deno.readTextFile(`${checkout}/deno.json`),
    );
    await writeJson(`${root}/deno.json`, config);
    return new SourceTree(root);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.root, { recursive: true });
  }
}
