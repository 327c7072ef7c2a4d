/**
 * The paths that earlier releases had, or named in their messages. Each holds only a link to its
 * page in today's manual, so it is not part of the index or the site.
 */
export const MOVED_PAGES: readonly string[] = [
  "docs/authentication.md",
  "docs/backup.md",
  "docs/deployment.md",
  "docs/troubleshooting.md",
  "docs/internals/client.md",
  "docs/internals/cloudflare.md",
  "docs/internals/hosts.md",
  "docs/internals/older_upgrades.md",
  "docs/internals/postgresql.md",
  "docs/internals/serverless.md",
  "docs/reference/embedded_clusters.md",
  "docs/reference/server.md",
];
