import { warnOnce } from "../../../platform/warnings.ts";
import type { ObjectStorage } from "../platform.ts";

/** The tables of the store, of SQLite, of the platform and of its local emulator. */
const NOT_OWN = /^(kvorum:|sqlite_|_cf_|__cf_|__miniflare)/i;

/** Warns that a backup of the store omits the tables that a subclass has created. */
export function warnOfOwnTables({ sql }: ObjectStorage): void {
  const rows = sql.exec("SELECT name FROM sqlite_master WHERE type = 'table'").toArray();
  const tables = rows.map(({ name }) => String(name)).filter((name) => !NOT_OWN.test(name));
  if (tables.length === 0) return;
  warnOnce(
    `The backup omits the object's own tables (${tables.join(", ")}); export them separately`,
  );
}
