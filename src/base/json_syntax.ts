/**
 * Locates JSON syntax errors and indents JSON, without the losses of a round trip through numbers.
 */

const TOKEN =
  // deno-lint-ignore no-control-regex -- JSON forbids control characters in strings
  /[ \t\r\n]*("[^"\\\x00-\x1f]*(?:\\(?:["\\/bfnrt]|u[\da-fA-F]{4})[^"\\\x00-\x1f]*)*"|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null|[^]|$)/gy;

/** Indentation stops growing at this depth, which keeps the output linear in the input. */
const DEPTH_MAX = 40;

type Expected = "a value" | "a quoted property name" | '":"' | "a separator";

/**
 * Describes the first syntax error with its line and column, or returns null for valid JSON. Why
 * not the message of `JSON.parse`: it has no position in some engines, and quotes the text in
 * others.
 */
export function jsonSyntaxError(
  text: string,
  locate: (offset: number) => string = (offset) => positionOf(text, offset),
): string | null {
  const closers: string[] = [];
  let expected = "a value" as Expected;
  let previous = "";
  for (const { 0: whole, 1: token, index } of text.matchAll(TOKEN)) {
    const closer = closers.at(-1) ?? "";
    const mayClose = expected === "a separator" || previous === "{" || previous === "[";
    if (token === closer && mayClose) {
      if (closers.pop() === undefined) break;
      expected = "a separator";
    } else if (expected === "a separator" && token === "," && closer !== "") {
      expected = closer === "}" ? "a quoted property name" : "a value";
    } else if (expected === "a quoted property name" && token[0] === '"' && token.length > 1) {
      expected = '":"';
    } else if (expected === '":"' && token === ":") expected = "a value";
    else if (expected === "a value" && (token === "{" || token === "[")) {
      closers.push(token === "{" ? "}" : "]");
      if (token === "{") expected = "a quoted property name";
    } else if (expected === "a value" && (token.length > 1 || /\d/.test(token))) {
      expected = "a separator";
    } else {
      const separator = closer === "" ? "the end of the text" : `"," or "${closer}"`;
      const problem = describeToken(
        token,
        previous,
        expected === "a separator" ? separator : expected,
      );
      return `${locate(index + whole.length - token.length)}: ${problem}`;
    }
    previous = token;
  }
  return null;
}

/** Explains an unexpected token, and names the usual mistakes of an edited file. */
function describeToken(token: string, previous: string, expected: string): string {
  if (token === '"') {
    return "a string has no closing quote, or contains a line break, a tab or an invalid \\ escape";
  }
  if (previous === "," && (token === "}" || token === "]")) {
    return `JSON does not allow a comma before "${token}"`;
  }
  if (token === "/" || token === "#") return "JSON does not allow comments";
  return token === "`" ? `expected ${expected}, not a backtick` : `expected ${expected}`;
}

/**
 * Finds the first property of valid JSON that repeats a name in its object. `JSON.parse` would
 * silently drop the earlier value.
 */
export function repeatedProperty(text: string): { name: string; offset: number } | null {
  const objects: Set<string>[] = [];
  let previous = "";
  let offset = 0;
  for (const { 0: whole, 1: token, index } of text.matchAll(TOKEN)) {
    if (token === "{") objects.push(new Set());
    else if (token === "}") objects.pop();
    else if (token === ":") {
      const name: string = JSON.parse(previous);
      const names = objects[objects.length - 1];
      if (names.has(name)) return { name, offset };
      names.add(name);
    }
    previous = token;
    offset = index + whole.length - token.length;
  }
  return null;
}

/** A place in a text. Both numbers start at 1. */
export type TextPosition = readonly [line: number, column: number];

/** The position of a text's first character. */
export const TEXT_START: TextPosition = [1, 1];

/** The position after `text`, which starts at `origin`. */
export function advance([line, column]: TextPosition, text: string): TextPosition {
  const lines = text.split("\n");
  return [line + lines.length - 1, (lines.length > 1 ? 1 : column) + lines.at(-1)!.length];
}

/** The line and column of an offset, such as "line 3, column 7". */
export function positionOf(text: string, offset: number, origin = TEXT_START): string {
  const [line, column] = advance(origin, text.slice(0, offset));
  return `line ${line}, column ${column}`;
}

/** Indents valid JSON by two spaces. Numbers, escapes and repeated properties stay as written. */
export function indentJson(text: string): string {
  let result = "";
  let depth = 0;
  let previous = "";
  for (const [, token] of text.matchAll(TOKEN)) {
    const isClosing = token === "}" || token === "]";
    const followsOpening = previous === "{" || previous === "[";
    if (isClosing) depth--;
    if (previous === "," || isClosing !== followsOpening) {
      result += `\n${"  ".repeat(Math.min(depth, DEPTH_MAX))}`;
    }
    result += token === ":" ? ": " : token;
    if (token === "{" || token === "[") depth++;
    previous = token;
  }
  return result;
}

/** A token of JSON. */
export interface Token {
  /** The white space before it. */
  readonly space: string;
  readonly text: string;
}

/** Splits valid JSON into its tokens. */
export function tokensOf(json: string): Token[] {
  return Array.from(json.matchAll(TOKEN))
    .filter(([, text]) => text !== "")
    .map(([whole, text]) => ({ space: whole.slice(0, -text.length), text }));
}
