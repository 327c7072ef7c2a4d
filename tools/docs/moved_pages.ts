/**
 * The paths that the programs of earlier releases print, or that their files in `deploy/` name.
 * Each holds only a link to its page in today's manual, so it is not part of the index or the site.
 */
export const MOVED_PAGES: readonly string[] = [
  "docs/authentication.md",
  "docs/backup.md",
  "docs/deployment.md",
  "docs/troubleshooting.md",
];
