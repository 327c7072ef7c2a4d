/** Parses JSON so that writing it again keeps the numbers that JavaScript rounds. */

/** The parts of `JSON` that older browsers lack. */
const SOURCE_JSON = JSON as { rawJSON?(text: string): unknown };

/** A double keeps 15 digits, and any exponent of two digits. */
const MAY_ROUND = /[\d.]{16}|\d[eE][+-]?\d{3}/;
const NUMBER = /^-?\d+(\.\d+)?([eE][+-]?\d+)?$/;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** A number that JavaScript rounds, such as a 64-bit ID. JSON writes it with its own digits. */
class ExactNumber {
  readonly #digits: string;

  constructor(digits: string) {
    this.#digits = digits;
  }

  valueOf(): number {
    return Number(this.#digits);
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

/** Whether `Number` drops more than zeros from a part of {@linkcode parseExact}'s result. */
export function losesDigits(part: unknown): boolean {
  const token = part instanceof ExactNumber ? JSON.stringify(part) : part;
  return typeof token === "string" && isRounded(token) &&
    token.replace(/\.0+$|(?<=\.\d*[1-9])0+$/, "") !== `${Number(token)}`;
}

/**
 * A function sees only the rounded form of a long number, so it cannot move one to another field.
 * That also holds if a schema converts between the number and its text.
 * @throws {TypeError} if `after` has such a rounded form more often than `before`
 */
export function refuseRoundedCopy(before: string, after: string): void {
  if (!MAY_ROUND.test(before)) return;
  const [stored, written] = [before, after].map((json) =>
    Map.groupBy(json.match(STRING_OR_NUMBER) ?? [], unquotedIfLong)
  );
  const isCopied = [...stored.keys()].some((token) => {
    if (!losesDigits(token) || isDouble(token)) return false;
    const rounded = `${Number(token)}`;
    return (written.get(rounded)?.length ?? 0) > (stored.get(rounded)?.length ?? 0);
  });
  if (isCopied) {
    throw new TypeError(
      "Cannot move or copy a number that JavaScript rounds: store it as text, or use a codec",
    );
  }
}

/** Turns the text of a number into that number, unless it rounds to a short, ordinary one. */
function unquotedIfLong(token: string): string {
  const text = token.slice(1, -1);
  return token[0] === '"' && NUMBER.test(text) && MAY_ROUND.test(`${+text}`) ? text : token;
}

/** Whether a token has the 17 digits with which C and other languages print a double. */
export function isDouble(token: string): boolean {
  return token.includes(".") && Number(token).toPrecision(17) === token;
}

function isRounded(token: string): boolean {
  return NUMBER.test(token) && MAY_ROUND.test(token) && String(Number(token)) !== token;
}
