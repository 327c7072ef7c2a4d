import { useKey, useList, useWritableKey, useWritableList } from "@kvorum/kvorum/react";
import { useState } from "react";
import { z } from "zod";
import { complete, Layout, moved, without } from "./layout.js";

const Card = z.looseObject({ title: z.string() });
const CARDS = { prefix: "board/cards/" };
const LAYOUT = "board/layout";

/** The stored cards by column, and the writes that change them. */
export function useCards(client) {
  const cards = useWritableList(client, CARDS, Card);
  const layout = useWritableKey(client, LAYOUT, Layout);
  const titles = new Map(cards.value.map(({ name, value }) => [name, value.title]));
  const names = [...titles.keys()];

  // A writable hook's error can be that of a write. The plain hooks report only read errors.
  const cardsError = useList(client, CARDS, Card).error;
  const layoutError = useKey(client, LAYOUT, Layout).error;
  // An error with a key concerns only that card.
  const isLoaded = !cards.isLoading && (cardsError === null || "key" in cardsError);

  const [failures, setFailures] = useState([]);
  async function track(verb, name, hook, write) {
    const text = `Could not ${verb} "${titles.get(name)}"`;
    const isStored = await write;
    if (!isStored) setFailures((all) => [...all, { id: crypto.randomUUID(), text, hook }]);
    return isStored;
  }

  const arrange = (change) => layout.update((stored) => change(complete(stored, names)));

  const move = (name, column, next) =>
    track("move", name, "layout", arrange((stored) => moved(stored, name, column, next)));

  /** Replaces only `base`, the title that the user has seen. */
  function rename(name, base, title, lock) {
    const change = (card) => {
      if (card.title !== base && card.title !== title) throw new Error("the title has changed");
      return { ...card, title };
    };
    return cards.update(name, change, { lock });
  }

  async function remove(name) {
    const isRemoved = await track("delete", name, "cards", cards.remove(name));
    // If this fails, the layout keeps a name that no column shows.
    if (isRemoved) arrange((stored) => without(stored, name));
    return isRemoved;
  }

  return {
    titles,
    columns: complete(layout.value, names).map((column) => column.filter((it) => titles.has(it))),
    isDeleted: (name) => isLoaded && !titles.has(name) && !cards.pending.has(name),
    pending: cards.pending,
    isMoving: layout.isPending,
    readError: cardsError ?? layoutError,
    errors: { cards: cards.error, layout: layout.error },
    failures,
    dismiss: (id) => setFailures((all) => all.filter((it) => it.id !== id)),
    move,
    rename,
    remove,
  };
}
