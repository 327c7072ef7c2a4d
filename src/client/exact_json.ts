/** Parses JSON so that writing it again keeps the numbers that JavaScript rounds. */

/** The parts of `JSON` that older browsers lack. */
const SOURCE_JSON = JSON as { rawJSON?(text: string): unknown };

/** A double keeps 15 digits, and any exponent of two digits. */
const MAY_ROUND = /[\d.]{16}|\d[eE][+-]?\d{3}/;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** A number that JavaScript rounds, such as a 64-bit ID. JSON writes it with its own digits. */
class ExactNumber {
  readonly #digits: string;

  constructor(digits: string) {
    this.#digits = digits;
  }

  toJSON(): unknown {
    return SOURCE_JSON.rawJSON!(this.#digits);
  }
}

/** Whether JSON has a number that `JSON.parse` and `JSON.stringify` could change. */
export function hasRoundedNumber(json: string): boolean {
  return MAY_ROUND.test(json) && (json.match(STRING_OR_NUMBER) ?? []).some(isRounded);
}

/**
 * Like `JSON.parse`, but each such number becomes an {@linkcode ExactNumber}.
 * @throws {TypeError} if there is one, and the runtime cannot write its digits
 */
export function parseExact(json: string): unknown {
  if (!hasRoundedNumber(json)) return JSON.parse(json);
  if (SOURCE_JSON.rawJSON === undefined) {
    throw new TypeError(
      "Cannot keep the digits of a number that JavaScript rounds, because this runtime lacks " +
        "JSON.rawJSON: store the number as text, or use a codec",
    );
  }
  return JSON.parse(
    json,
    (_name, value, { source = '""' }: { source?: string } = {}) =>
      isRounded(source) ? new ExactNumber(source) : value,
  );
}

/**
 * A function sees only the rounded form of a long number, so it cannot move one to another field.
 * @throws {TypeError} if `after` has such a rounded form, which `before` lacks
 */
export function refuseRoundedCopy(before: string, after: string): void {
  if (!hasRoundedNumber(before)) return;
  const [stored, written] = [before, after].map((json) => new Set(json.match(STRING_OR_NUMBER)));
  const isCopied = [...stored].filter(isRounded).some((token) => {
    const rounded = `${Number(token)}`;
    // Trailing zeros are no loss.
    const isLossy = token.replace(/\.0+$|(?<=\.\d*[1-9])0+$/, "") !== rounded;
    return isLossy && written.has(rounded) && !stored.has(rounded);
  });
  if (isCopied) {
    throw new TypeError(
      "Cannot move or copy a number that JavaScript rounds: store it as text, or use a codec",
    );
  }
}

function isRounded(token: string): boolean {
  if (token[0] === '"' || !MAY_ROUND.test(token)) return false;
  // C and other languages print a double's fraction with 17 digits, which lose nothing.
  const isDouble = token.includes(".") && Number(token).toPrecision(17) === token;
  return !isDouble && String(Number(token)) !== token;
}
