import { concatBytes } from "../../../base/bytes.ts";
import { formatId } from "../../../base/ids.ts";
import { escapeMisleading } from "../../../base/key_text.ts";
import type { KeyValue, KvorumError } from "../../../client/mod.ts";
import { type HostCondition, reportsHostCondition } from "../../../proto/conditions.ts";

/** A JSON value. */
export type Json = string | number | boolean | null | readonly Json[] | {
  readonly [name: string]: Json;
};

const strictDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Bytes as JSON: a string if they are valid UTF-8, otherwise `{ "base64": "…" }`. */
export function bytesToJson(bytes: Uint8Array): Json {
  try {
    return strictDecoder.decode(bytes);
  } catch {
    return { base64: bytes.toBase64() };
  }
}

/** A key as JSON. */
export function keyValueToJson(kv: KeyValue): { readonly [name: string]: Json } {
  return {
    key: bytesToJson(kv.key),
    value: bytesToJson(kv.value),
    createRevision: kv.createRevision,
    modRevision: kv.modRevision,
    version: kv.version,
    ...(kv.lease === 0n ? {} : { lease: formatId(kv.lease) }),
  };
}

const NEW_LINE = Uint8Array.of(10);

/** Which parts of a key-value pair to print. */
export interface ShownParts {
  readonly key: boolean;
  readonly value: boolean;
}

/** A key and its value as raw bytes, one line each. */
export function keyLines(kv: KeyValue, { key, value }: ShownParts = BOTH): Uint8Array {
  return concatBytes([
    ...(key ? [kv.key, NEW_LINE] : []),
    ...(value ? [kv.value, NEW_LINE] : []),
  ]);
}

const BOTH: ShownParts = { key: true, value: true };

/** A terminal text style. */
export type Style = "bold" | "green" | "red" | "yellow" | "plain";

const CODES: Readonly<Record<Style, string>> = {
  bold: "1",
  green: "32",
  red: "31",
  yellow: "33",
  plain: "0",
};

/** Styles text, if colours are enabled. */
export function styled(text: string, style: Style, hasColour: boolean): string {
  return hasColour && style !== "plain" && text !== ""
    ? `\x1b[${CODES[style]}m${text}\x1b[0m`
    : text;
}

/** Removes the control characters that a terminal would act on, and escapes invisible ones. */
export function printable(text: string): string {
  return escapeMisleading(text.replace(/\p{Cc}/gu, " "));
}

/** A cell of a table. */
export type Cell = string | { readonly text: string; readonly style: Style };

/** A table with aligned columns. It has a line of headings even when there are no rows. */
export function formatTable(
  headings: readonly string[],
  rows: readonly (readonly Cell[])[],
  hasColour: boolean,
): string {
  const all = [headings.map((text): Cell => ({ text, style: "bold" })), ...rows];
  const widths = headings.map((_, column) =>
    all.reduce((width, row) => Math.max(width, textOf(row[column]).length), 0)
  );
  const lines = all.map((row) =>
    row.map((cell, column) => {
      const isLast = column === row.length - 1;
      const text = textOf(cell).padEnd(isLast ? 0 : widths[column]);
      return styled(text, typeof cell === "string" ? "plain" : cell.style, hasColour);
    }).join("  ").trimEnd()
  );
  return lines.join("\n");
}

/** Safety: a cell may hold a client's text, which must not imitate or reverse a row. */
function textOf(cell: Cell): string {
  return printable(typeof cell === "string" ? cell : cell.text);
}

/** Advice for the errors of a server. */
const SERVER_ADVICE: readonly (readonly [condition: HostCondition, advice: string])[] = [
  ["no space", "see kvorum doctor for the limit and how to free space"],
  ["compacted", "request a later revision"],
  ["lease not found", "see kvorum lease list"],
  ["member not found", "see kvorum member list"],
  ["no credentials", "log in with --user"],
  ["not leader", "connect to the leader; see kvorum status"],
  ["no leader", "the cluster has lost quorum; see kvorum status --cluster"],
];

/**
 * Advice for other errors, such as a runtime's failed connections, by a substring of the message.
 */
const TEXT_ADVICE: readonly (readonly [part: string, advice: string])[] = [
  ["not capable", "a member is down, too old or pinned by --feature-level; see the server's log"],
  ["InvalidContentType", "the endpoint does not use TLS; use http://"],
  ["invalid HTTP version", "the endpoint requires TLS; use https://"],
  ["close_notify", "the server may require a client certificate; set --cert and --key"],
  ["CertificateRequired", "the server requires a client certificate; set --cert and --key"],
  ["the connection was closed", "the server may have rejected --cert; see its log"],
  ["unknown authority", "set --cacert to the server's CA"],
  ["untrusted certificate", "if a private CA has signed it, set --cacert to that CA"],
];

/** An error in one line, with advice if there is any. */
export function explain(error: KvorumError): string {
  const { message } = error;
  const advice = TEXT_ADVICE.find(([part]) => message.includes(part)) ??
    SERVER_ADVICE.find(([condition]) => reportsHostCondition(message, condition));
  if (advice !== undefined) return `${message}: ${advice[1]}`;
  if (error.code !== "DEADLINE_EXCEEDED") return message;
  return `${message}. Check --endpoints and --command-timeout`;
}
