// `build_manual.ts` copies this folder beside the pages, and writes `site.json` into it.
import { readFileSync } from "node:fs";
import { MINI_SEARCH } from "./search.js";

const { base, sidebar } = JSON.parse(
  readFileSync(new URL("site.json", import.meta.url), "utf8"),
);

/** Five members, three of which agree. */
const ICON = "data:image/svg+xml," + encodeURIComponent(
  `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16" fill="#3d78c8" stroke="#3d78c8">
  <circle cx="8" cy="2.8" r="1.6"/><circle cx="12.9" cy="6.4" r="1.6"/>
  <circle cx="11.1" cy="12.2" r="1.6"/><circle cx="4.9" cy="12.2" r="1.6" fill="none"/>
  <circle cx="3.1" cy="6.4" r="1.6" fill="none"/></svg>`,
);

/** The anchors that GitHub gives headings, so that one link works in a checkout and on the site. */
function slugify(heading) {
  return heading.toLowerCase().replace(/[^\p{L}\p{N}_ -]/gu, "").replaceAll(
    " ",
    "-",
  );
}

/** Gives each cell of a table its column's heading, which a phone shows beside it. */
function labelCells({ tokens }) {
  let headings = [];
  let column = 0;
  for (const [at, token] of tokens.entries()) {
    if (token.type === "table_open") headings = [];
    if (token.type === "tr_open") column = 0;
    if (token.type === "th_open") {
      headings.push(tokens[at + 1].children.map(({ content }) => content).join(""));
    }
    if (token.type !== "td_open") continue;
    const heading = headings[column++];
    if (heading) token.attrSet("data-column", heading);
  }
}

function extendMarkdown({ core, renderer: { rules }, utils }) {
  core.ruler.push("label_cells", labelCells);
  const { fence, code_inline: inlineCode, text } = rules;
  // Vue would evaluate what stands between double braces.
  rules.code_inline = (...args) => inlineCode(...args).replace("<code", "<code v-pre");
  rules.text = (...args) => text(...args).replaceAll("{{", "{<!---->{");
  rules.fence = (tokens, at, ...rest) => {
    if (tokens[at].info !== "playground") return fence(tokens, at, ...rest);
    const url = utils.escapeHtml(tokens[at].content.trim());
    return `<iframe class="playground" title="Playground" loading="lazy" src="${url}"></iframe>`;
  };
}

export default {
  title: "Kvorum",
  description: "etcd for the Web platform: consistent keys, watches and locks.",
  lang: "en",
  base,
  head: [["link", { rel: "icon", href: ICON }]],
  markdown: {
    // A doc comment may mention a type such as Promise<T> outside code.
    html: false,
    linkify: false,
    anchor: { slugify },
    languages: [{ name: "output", scopeName: "text.output", patterns: [] }],
    theme: { light: "github-light-default", dark: "github-dark-default" },
    config: extendMarkdown,
  },
  themeConfig: {
    logo: ICON,
    nav: [
      { text: "Manual", link: "/start/getting_started" },
      { text: "API", link: "/reference/api" },
      // The target keeps VitePress's router from looking for a page of its own.
      { text: "Playground", link: "/playground/index.html", target: "_self" },
    ],
    sidebar,
    outline: [2, 3],
    search: {
      provider: "local",
      options: {
        detailedView: true,
        miniSearch: MINI_SEARCH,
      },
    },
  },
};
