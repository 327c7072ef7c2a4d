/** Keeps the stored form of the parts of a JSON value that an update has not changed. */

/**
 * Returns `next`, with the stored JSON in place of each part that still equals what was read.
 *
 * Safety: a schema can read a part as something else, such as a fallback for an unknown status.
 * Storing that would overwrite data that the update never meant to change.
 *
 * @param read The JSON form of the schema's output for `stored`.
 */
export function keepUntouched(stored: unknown, read: unknown, next: unknown): unknown {
  if (stored === undefined) return next;
  if (JSON.stringify(read) === JSON.stringify(next)) return stored;
  if (Array.isArray(stored) && Array.isArray(read) && Array.isArray(next)) {
    return keepElements(stored, read, next);
  }
  if (!isRecord(stored) || !isRecord(read) || !isRecord(next)) return next;
  const keep = (name: string) =>
    Object.hasOwn(stored, name) ? keepUntouched(stored[name], read[name], next[name]) : next[name];
  return Object.fromEntries(Object.keys(next).map((name) => [name, keep(name)]));
}

/** Finds each unchanged element, also if it has moved. A changed one is matched by its position. */
function keepElements(stored: unknown[], read: unknown[], next: unknown[]): unknown[] {
  const readTexts = read.map((element) => JSON.stringify(element));
  const nextTexts = next.map((element) => JSON.stringify(element));
  const displaced = new Map<string, number[]>();
  for (let at = read.length - 1; at >= 0; at--) {
    const text = readTexts[at];
    if (text === nextTexts[at]) continue;
    if (!displaced.has(text)) displaced.set(text, []);
    displaced.get(text)!.push(at);
  }
  const sources = nextTexts.map((text, at) =>
    text === readTexts[at] ? at : displaced.get(text)?.pop()
  );
  const used = new Set(sources);
  return sources.map((source, at) => {
    if (source !== undefined) return source < stored.length ? stored[source] : next[at];
    return used.has(at) ? next[at] : keepUntouched(stored[at], read[at], next[at]);
  });
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
