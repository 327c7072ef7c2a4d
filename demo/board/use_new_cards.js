import { compare, op } from "@kvorum/kvorum";
import { useEffect, useState } from "react";
import { useDrafts } from "./drafts.js";

/** Adds cards. Each stays a draft until the store has it, so a failure or a reload loses none. */
export function useNewCards(client, user, storedTitles, isLive) {
  const [drafts, setDraft] = useDrafts(user, "new/");
  const [attempts, setAttempts] = useState({});
  const setAttempt = (name, attempt) => setAttempts((all) => ({ ...all, [name]: attempt }));

  async function send(name, title) {
    setAttempt(name, { isSending: true });
    // The receipt outlives the card. If only the response was lost, a retry therefore neither
    // undoes another user's edit nor restores a deleted card.
    const receipt = name.replace("/cards/", "/receipts/");
    try {
      await client.txn()
        .when(compare.missing(receipt))
        .do(op.put(receipt, ""), op.put(name, JSON.stringify({ title })))
        .commit();
      setDraft(name, null);
      setAttempt(name, undefined);
    } catch (error) {
      setAttempt(name, { error });
    }
  }

  function add(title) {
    const name = `board/cards/${Date.now()}-${crypto.randomUUID()}`;
    setDraft(name, title);
    send(name, title);
  }

  // A card can arrive through the watch although its response was lost.
  useEffect(() => {
    for (const name of drafts.keys()) if (storedTitles.has(name)) setDraft(name, null);
  });

  // An error from before a reconnection no longer applies.
  useEffect(() => {
    const isSending = ([, attempt]) => attempt?.isSending;
    if (isLive) setAttempts((all) => Object.fromEntries(Object.entries(all).filter(isSending)));
  }, [isLive]);

  const unsent = [...drafts].filter(([name]) => !storedTitles.has(name)).map(([name, title]) => ({
    ...attempts[name],
    name,
    title,
    retry: () => send(name, title),
    discard: () => setDraft(name, null),
  }));
  return { unsent, add };
}
