const CONTROLS = ":is(button, input, select, a[href]):not(:disabled)";

/**
 * Keeps the keyboard's place when the focused control is removed or disabled. The focus goes to the
 * nearest remaining container, or to that container's control if it has only one. It never picks
 * among several controls, because a second Enter could then kill a member.
 */
export function keepFocus(root: HTMLElement): void {
  let path: HTMLElement[] = [];
  root.addEventListener("focusin", (event) => {
    path = event.composedPath().filter((target) => target instanceof HTMLElement);
  });
  addEventListener("pointerdown", () => path = []);
  new MutationObserver(() => {
    const [last, ...ancestors] = path;
    if (last === undefined || last.isConnected && !last.matches(":disabled")) return;
    if (document.activeElement !== last && document.activeElement !== document.body) return;
    focusWithin(ancestors.find(({ isConnected }) => isConnected) ?? root);
  }).observe(root, { childList: true, subtree: true, attributeFilter: ["disabled"] });
}

function focusWithin(container: HTMLElement): void {
  const controls = container.querySelectorAll<HTMLElement>(CONTROLS);
  if (controls.length === 1) return controls[0].focus({ preventScroll: true });
  container.tabIndex = -1;
  container.focus({ preventScroll: true });
}
