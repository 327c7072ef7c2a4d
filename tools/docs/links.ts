/** Finds and rewrites the links from a Markdown file to other files of the repository. */
import { posix } from "node:path";

/** A code block, which stays as it is, or a link or an image with a relative target. */
const LINK =
  /^ *```[^]*?^ *```$|(!?)\[((?:[^[\]]|\[[^[\]]*\])*)\]\((?!\w+:|#)([^)#\s]+)(#[^)\s]*)?\)/gm;

/** A link or an image. */
export interface Link {
  readonly isImage: boolean;
  readonly text: string;
  /** The target's path from the root of the repository. */
  readonly path: string;
  /** The anchor with its `#`, or "". */
  readonly hash: string;
}

/**
 * Points each link of `markdown`, which is the text of `file`, to a new target.
 * @param toTarget Returns null to remove an image, or to leave only the text of a link.
 */
export function rewriteLinks(
  file: string,
  markdown: string,
  toTarget: (link: Link) => string | null,
): string {
  return markdown.replace(LINK, (match, mark: string, text: string, target?: string, hash = "") => {
    if (target === undefined) return match;
    const isImage = mark === "!";
    const path = posix.join(posix.dirname(file), target);
    const rewritten = toTarget({ isImage, text, path, hash });
    if (rewritten === null) return isImage ? "" : text;
    return `${mark}[${text}](${rewritten})`;
  });
}

/** The links of `markdown`, which is the text of `file`. */
export function linksIn(file: string, markdown: string): Link[] {
  const links: Link[] = [];
  rewriteLinks(file, markdown, (link) => {
    links.push(link);
    return null;
  });
  return links;
}

/** The target with which the file `from` links to the file `to`. */
export function relativeTarget(from: string, to: string): string {
  return posix.relative(`/${posix.dirname(from)}`, `/${to}`);
}
