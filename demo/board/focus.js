/**
 * React replaces a card's elements when the card changes its column, and the browser then drops the
 * focus. This gives it to the element with the same ID, or else to the nearest ancestor with an ID.
 */
export function keepFocus(root) {
  let path = [];
  root.addEventListener("focusin", (event) => path = event.composedPath());
  addEventListener("pointerdown", () => path = []);
  new MutationObserver(() => {
    if (path[0]?.isConnected !== false || document.activeElement !== document.body) return;
    path.map(({ id }) => id && document.getElementById(id)).find(Boolean)?.focus();
  }).observe(root, { childList: true, subtree: true });
}
