/** Keeps the white space of a one-line JSON value across an edit in the indented view. */
import { type Token, tokensOf } from "../../base/json_syntax.ts";

/** A member of an object, an element of an array, or the whole value. */
interface Member {
  /** The name of an object's member, or the tokens of an element. */
  readonly identity: string;
  readonly comma: Token | undefined;
  readonly label: { readonly name: Token; readonly colon: Token } | undefined;
  /** The value itself, or its opening bracket. */
  readonly start: Token;
  readonly members: readonly Member[];
  /** The closing bracket. */
  readonly end: Token | undefined;
}

/**
 * Writes the valid JSON `edited` with the white space of `original`. Members that the edit has
 * added are spaced like the original's colons and commas.
 */
export function withSpacingOf(original: string, edited: string): string {
  const before = tokensOf(original);
  const usual = new Map(before.slice(1).map(({ space }, i) => [before[i].text, space]));
  const write = (member: Member, old: Member | undefined): string => {
    const { label, start, members, end } = member;
    const afterColon = old?.start.space ?? usual.get(":") ?? "";
    const head = label === undefined
      ? start.text
      : `${label.name.text}${old?.label?.colon.space ?? ""}:${afterColon}${start.text}`;
    if (end === undefined) return head;
    const model = old?.start.text === start.text ? old : undefined;
    const body = counterpartsOf(members, model?.members ?? []).map((counterpart, i) => {
      const separator = i === 0
        ? spaceBefore(model?.members[0])
        : counterpart?.comma === undefined
        ? `,${usual.get(",") ?? ""}`
        : `${counterpart.comma.space},${spaceBefore(counterpart)}`;
      return separator + write(members[i], counterpart);
    });
    return `${head}${body.join("")}${model?.end?.space ?? ""}${end.text}`;
  };
  const old = before.length === 0 ? undefined : parse(before);
  const trailing = original.slice(original.trimEnd().length);
  return spaceBefore(old) + write(parse(tokensOf(edited)), old) + trailing;
}

function spaceBefore(member: Member | undefined): string {
  return (member?.label?.name ?? member?.start)?.space ?? "";
}

/** For each edited member, the original one that it continues. */
function counterpartsOf(
  edited: readonly Member[],
  originals: readonly Member[],
): (Member | undefined)[] {
  const unused = new Set(originals);
  const take = (old: Member | undefined) => old && unused.delete(old) ? old : undefined;
  const inPlace = edited.map(({ identity }, i) =>
    originals[i]?.identity === identity ? take(originals[i]) : undefined
  );
  const byIdentity = Map.groupBy([...unused].reverse(), ({ identity }) => identity);
  const moved = edited.map(({ identity }, i) =>
    inPlace[i] ?? take(byIdentity.get(identity)?.pop())
  );
  // The rest were renamed or changed.
  const rest = unused.values();
  return moved.map((old) => old ?? rest.next().value);
}

function parse(tokens: readonly Token[]): Member {
  let at = 0;
  const readMember = (): Member => {
    const comma = tokens[at].text === "," ? tokens[at++] : undefined;
    const first = at;
    const label = tokens[at + 1]?.text === ":" && tokens[at].text.startsWith('"')
      ? { name: tokens[at++], colon: tokens[at++] }
      : undefined;
    const start = tokens[at++];
    const isNested = "{[".includes(start.text);
    const members: Member[] = [];
    while (isNested && !"}]".includes(tokens[at].text)) members.push(readMember());
    const end = isNested ? tokens[at++] : undefined;
    const identity = label?.name.text ?? tokens.slice(first, at).map(({ text }) => text).join("");
    return { identity, comma, label, start, members, end };
  };
  return readMember();
}
