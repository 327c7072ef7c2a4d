// Text that the store does not have yet. Each draft has its own item in localStorage, so that it
// survives a reload, and two tabs do not overwrite each other's drafts.
import { useSyncExternalStore } from "react";

const prefixOf = (user) => `drafts/${encodeURIComponent(user)}/`;

function subscribe(listener) {
  addEventListener("storage", listener);
  return () => removeEventListener("storage", listener);
}

/** The items of localStorage that hold a user's drafts. */
export const draftItems = (user, kind = "") =>
  Object.keys(localStorage).filter((item) => item.startsWith(prefixOf(user) + kind)).sort();

/**
 * Returns a map of the drafts of one kind, a function that sets one (null drops it), and a function
 * that reads one as it is now, for use after an `await`.
 */
export function useDrafts(user, kind) {
  const prefix = prefixOf(user) + kind;
  const entryOf = (item) => [item.slice(prefix.length), localStorage.getItem(item)];
  const json = useSyncExternalStore(
    subscribe,
    () => JSON.stringify(draftItems(user, kind).map(entryOf)),
  );
  function setDraft(name, text) {
    if (text === null) localStorage.removeItem(prefix + name);
    else localStorage.setItem(prefix + name, text);
    // The browser notifies only the other tabs.
    dispatchEvent(new StorageEvent("storage", { key: prefix + name }));
  }
  return [new Map(JSON.parse(json)), setDraft, (name) => localStorage.getItem(prefix + name)];
}
