/** What CI needs to know about the checkout. */
import { spawnSync } from "node:child_process";
import { refuse } from "../program.ts";

function git(...args: string[]): string {
  const { status, stdout, stderr, error } = spawnSync("git", args, { encoding: "utf8" });
  return status === 0 ? stdout.trim() : refuse(`git ${args.join(" ")} failed: ${error ?? stderr}`);
}

/** The hash of the committed files. Unlike a commit's hash, it does not depend on the message. */
export function treeHash(): string {
  return git("rev-parse", "HEAD^{tree}");
}

/** Whether the checkout has exactly the files of a tree. */
export function isCheckedOut(tree: string): boolean {
  return git("status", "--porcelain") === "" && treeHash() === tree;
}
