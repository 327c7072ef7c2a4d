import { meantName } from "../../platform/unknown_options.ts";

/** What Redis, Consul, ZooKeeper, etcd 2 and shells call some commands. */
const SYNONYMS: Readonly<Record<string, string>> = {
  set: "put",
  create: "put",
  delete: "del",
  remove: "del",
  rm: "del",
  list: "ls",
  keys: "ls",
  log: "history",
  incr: "increment",
  expire: "touch",
  health: "doctor",
};

/** The command that an unknown word probably means. */
export function nearestCommand(word: string, names: readonly string[]): string | undefined {
  const lower = word.toLowerCase();
  if (Object.hasOwn(SYNONYMS, lower)) return SYNONYMS[lower];
  const longer = names.find((name) => lower.length > 2 && name.startsWith(lower));
  return longer ?? meantName(lower, names);
}
