import { useKey, useList, useWritableKey, useWritableList } from "@kvorum/kvorum/react";
import { useEffect, useState } from "react";
import { z } from "zod";
import { complete, Layout, moved, without } from "./layout.js";

const Card = z.looseObject({ title: z.string() });
const CARDS = { prefix: "board/cards/" };
const LAYOUT = "board/layout";

/** The stored cards by column, and the writes that change them. */
export function useCards(client, isLive) {
  const cards = useWritableList(client, CARDS, Card);
  const layout = useWritableKey(client, LAYOUT, Layout);
  const titles = new Map(cards.value.map(({ name, value }) => [name, value.title]));
  const names = [...titles.keys()];

  // A writable hook keeps a write's error until that key's next write. The board shows it only
  // until any next write, or until the connection returns. The plain hooks report read errors.
  const cardsError = useList(client, CARDS, Card).error;
  const layoutError = useKey(client, LAYOUT, Layout).error;
  const [failedHook, setFailedHook] = useState(null);
  useEffect(() => {
    if (isLive) setFailedHook(null);
  }, [isLive]);
  async function track(hook, write) {
    setFailedHook(null);
    const isStored = await write;
    if (!isStored) setFailedHook(hook);
    return isStored;
  }

  const arrange = (change) =>
    track("layout", layout.update((stored) => change(complete(stored, names))));

  function rename(name, title, lock) {
    const change = (card) => {
      if (card.title !== titles.get(name)) throw new Error("Another user has changed the title");
      return { ...card, title };
    };
    return track("cards", cards.update(name, change, { lock }));
  }

  async function remove(name) {
    const isRemoved = await track("cards", cards.remove(name));
    if (isRemoved) await arrange((stored) => without(stored, name));
    return isRemoved;
  }

  return {
    titles,
    columns: complete(layout.value, names).map((column) => column.filter((it) => titles.has(it))),
    // An error with a key concerns only that card.
    isLoaded: !cards.isLoading && (cardsError === null || "key" in cardsError),
    pending: cards.pending,
    isMoving: layout.isPending,
    readError: cardsError ?? layoutError,
    writeError: { cards, layout }[failedHook]?.error,
    move: (name, column, next) => arrange((stored) => moved(stored, name, column, next)),
    rename,
    remove,
  };
}
