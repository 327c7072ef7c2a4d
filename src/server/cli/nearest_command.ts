/** Shorter names differ by one letter too often to call that a typo. */
const TYPO_LENGTH_MIN = 5;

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
  return longer ?? names.find((name) => isMisspelling(stemOf(lower), stemOf(name)));
}

/** A name without its separators and unit. */
function stemOf(name: string): string {
  return name.replace(/[_-]/g, "").replace(/(ms|seconds|bytes)$/, "");
}

/** Whether two names are equal but for one added, dropped, changed or swapped letter. */
function isMisspelling(given: string, known: string): boolean {
  if (given === known) return true;
  if (Math.max(given.length, known.length) < TYPO_LENGTH_MIN) {
    return [...given].sort().join() === [...known].sort().join();
  }
  let start = 0;
  while (given[start] === known[start]) start++;
  const [a, b] = [given.slice(start), known.slice(start)];
  const isSwapped = a[0] === b[1] && a[1] === b[0] && a.slice(2) === b.slice(2);
  return a.slice(1) === b || a === b.slice(1) || a.slice(1) === b.slice(1) || isSwapped;
}
