import "./style.css";

// VitePress limits a query to 64 characters, which would cut off the end of a pasted error.
globalThis.document?.addEventListener("focusin", ({ target }) => {
  if (target.id === "localsearch-input") target.removeAttribute("maxlength");
});

export { default } from "vitepress/theme-without-fonts";
