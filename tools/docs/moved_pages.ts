/**
 * The paths that the programs or packages of earlier releases name. Each holds only a link to its
 * page in today's manual, so it is not part of the index or the site.
 */
export const MOVED_PAGES: readonly string[] = [
  "docs/authentication.md",
  "docs/backup.md",
  "docs/deployment.md",
  "docs/troubleshooting.md",
  "docs/internals/release.md",
  "docs/internals/simulator.md",
  "docs/reference/authentication.md",
  "docs/reference/embedded_clusters.md",
  "docs/reference/security.md",
  "docs/reference/server.md",
];
