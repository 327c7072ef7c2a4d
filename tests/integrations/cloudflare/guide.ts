/** The code blocks of one language in a page below `docs/`. */
export function blocksOf(page: string, language: string): string[] {
  const text = Deno.readTextFileSync(new URL(`../../../docs/${page}`, import.meta.url));
  const block = new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, "gms");
  return [...text.matchAll(block)].map(([, code]) => code);
}
