/**
 * One parser per type of value, shared by flags, environment variables and the YAML file. Each
 * accepts every spelling that etcd accepts in any of the three, and returns null for other text.
 */

/** The units of durations, longest first. Go accepts both the micro sign and the Greek mu. */
const UNITS_MS: Readonly<Record<string, number>> = {
  h: 3_600_000,
  m: 60_000,
  s: 1_000,
  ms: 1,
  "µs": 1e-3,
  "μs": 1e-3,
  us: 1e-3,
  ns: 1e-6,
};
const DURATION_PART = /(\d+\.?\d*|\.\d+)(ns|us|µs|μs|ms|s|m|h)/g;
const DURATION = new RegExp(`^(?:${DURATION_PART.source})+$`);

/** Ref: Go's strconv.ParseBool, and YAML 1.1's booleans. */
export function parseBoolean(text: string): boolean | null {
  if (/^(1|t|true|y|yes|on)$/i.test(text.trim())) return true;
  return /^(0|f|false|n|no|off)$/i.test(text.trim()) ? false : null;
}

/**
 * Reads `10`, `1_000`, `0x10`, `0o17`, `017`, `0b11`, and whole floats such as the
 * `8.589934592e+09` that Helm writes. A larger magnitude than a number can hold exactly becomes the
 * largest that it can.
 *
 * Ref: Go's strconv.ParseInt with base 0.
 */
export function parseInteger(text: string): number | null {
  const [, sign, digits] = /^([+-]?)(\d[\w.+-]*)$/.exec(text.trim()) ?? [];
  if (digits === undefined) return null;
  const magnitude = Number(digits.replace(/_(?=[\da-f])/gi, "").replace(/^0(?=[0-7]+$)/, "0o"));
  if (!Number.isInteger(magnitude)) return null;
  const safe = Math.min(magnitude, Number.MAX_SAFE_INTEGER);
  return sign === "-" ? 0 - safe : safe;
}

/** Reads `1h30m`, `500ms` or `0`. Ref: Go's time.ParseDuration; negative durations are rejected. */
export function parseDurationMs(text: string): number | null {
  const unsigned = text.trim().replace(/^\+/, "");
  if (unsigned === "0") return 0;
  if (!DURATION.test(unsigned)) return null;
  const parts = [...unsigned.matchAll(DURATION_PART)];
  return parts.reduce((sumMs, [, value, unit]) => sumMs + Number(value) * UNITS_MS[unit], 0);
}

/** Writes a duration in whole milliseconds. */
export function formatDuration(durationMs: number): string {
  let text = "";
  let leftMs = Math.round(durationMs);
  for (const [unit, unitMs] of Object.entries(UNITS_MS).slice(0, 4)) {
    const count = Math.floor(leftMs / unitMs);
    if (count > 0) text += `${count}${unit}`;
    leftMs -= count * unitMs;
  }
  return text === "" ? "0s" : text;
}
