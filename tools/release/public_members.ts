/**
 * Leaves the members that are tagged `@internal` out of the declarations that `deno pack` emits.
 */

/**
 * A member with its doc comment. `deno pack` indents a member by two spaces, starts it on the line
 * on which its comment ends, and indents its further lines more, except for closing brackets.
 */
const MEMBER = /^ {2}\/\*\*((?:[^*]|\*(?!\/))*)\*\/ (.*)\n(?:(?: {3,}| {2}[)\]}>]).*\n)*/gm;

/**
 * Removes the internal members of classes and interfaces. An internal constructor becomes a
 * protected one, because a class without any would seem to take no arguments.
 */
export function withoutInternalMembers(declarations: string): string {
  return declarations.replace(MEMBER, (member, comment: string, firstLine: string) => {
    if (!comment.includes("@internal")) return member;
    return firstLine.startsWith("constructor(") ? "  protected constructor();\n" : "";
  });
}
