import { useState } from "react";
import { useDrafts } from "./drafts.js";

/** The card that this tab edits, and each unsaved title with its base: the title it began from. */
export function useEdits(user, cards, add) {
  const [open, setOpen] = useState(null);
  const [texts, setText, readText] = useDrafts(user, "edit/");
  const [bases, setBase] = useDrafts(user, "base/");

  function edit(name) {
    setOpen(name);
    document.getElementById("title")?.focus();
  }

  function type(name, text) {
    if (!texts.has(name)) setBase(name, cards.titles.get(name) ?? null);
    setText(name, text);
  }

  function close(name) {
    setText(name, null);
    setBase(name, null);
    setOpen((current) => current === name ? null : current);
  }

  async function save(name, title, lock) {
    const isStored = await cards.rename(name, bases.get(name), title, lock);
    // The user may have kept typing, or cancelled.
    const text = readText(name);
    if (isStored && text?.trim() === title) close(name);
    else if (isStored && text !== null) setBase(name, title);
    return isStored;
  }

  function addAgain(name) {
    const title = texts.get(name)?.trim();
    if (title) add(title);
    close(name);
  }

  return { open, texts, bases, setBase, edit, type, close, save, addAgain };
}
