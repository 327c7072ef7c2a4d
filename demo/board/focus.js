/**
 * React replaces a card's elements when the card changes its column, and the browser then drops the
 * focus. This gives it to the element with the same ID, or else to the nearest ancestor with an ID.
 * An ancestor can name another element in `data-returns-to`, as the editor names its card.
 */
export function keepFocus(root) {
  let path = [];
  root.addEventListener("focusin", (event) => path = event.composedPath());
  addEventListener("pointerdown", () => path = []);
  new MutationObserver(() => {
    if (path[0]?.isConnected !== false || document.activeElement !== document.body) return;
    const ids = path.map(({ id, dataset }) => dataset?.returnsTo ?? id);
    ids.map((id) => id && document.getElementById(id)).find(Boolean)?.focus();
  }).observe(root, { childList: true, subtree: true });
}
