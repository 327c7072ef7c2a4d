/** Number formats for the page. */
const COUNT = new Intl.NumberFormat("en", { maximumSignificantDigits: 3, notation: "compact" });

/** Such as "1.2K" or "0.5". A rate is measured over about a second, so it gets one decimal. */
export function formatCount(count: number): string {
  return COUNT.format(Math.round(10 * count) / 10);
}

/** Such as "4 ms" or "1.2 s". */
export function formatMs(ms: number): string {
  return ms < 1_000 ? `${COUNT.format(ms)} ms` : `${COUNT.format(ms / 1_000)} s`;
}

/** Such as "1,234,567". */
export function formatExact(count: number): string {
  return count.toLocaleString("en");
}

/** Such as "1 key" or "1,200 keys". */
export function plural(count: number, one: string, many = `${one}s`): string {
  return `${formatExact(count)} ${count === 1 ? one : many}`;
}
