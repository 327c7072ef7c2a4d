import { compare, op } from "@kvorum/kvorum";
import { useConnection, useList, useLock, usePresence } from "@kvorum/kvorum/react";
import { useState } from "react";
import { z } from "zod";
import { Form } from "./form.jsx";

const Card = z.object({ title: z.string() });
const STATES = {
  connecting: "Connecting",
  connected: "Live",
  lost: "Offline",
  closed: "Signed out",
};

export function Board({ client, user }) {
  const cards = useList(client, { prefix: "board/cards/" }, Card);
  const people = usePresence(client, "board/people", user);
  const { value: state } = useConnection(client);
  const [editing, setEditing] = useState(null);
  const names = people.value.map(({ metadata }) => metadata).filter((it) => typeof it === "string");
  const add = (title) => client.put(`board/cards/${Date.now()}-${user}`, JSON.stringify({ title }));
  return (
    <>
      <p role="status">{STATES[state]}{state === "connected" && `: ${names.join(", ")}`}</p>
      {cards.error && <p role="alert">Some cards are not shown: {cards.error.message}</p>}
      <ul>
        {cards.value.map((card) => (
          <li key={card.name}>
            <span>{card.value.title}</span>
            <button
              type="button"
              onClick={() => setEditing(editing === card.name ? null : card.name)}
            >
              {editing === card.name ? "Cancel" : "Edit"}
            </button>
            {editing === card.name && (
              <Editor
                client={client}
                name={card.name}
                onSaved={() => setEditing(null)}
              />
            )}
          </li>
        ))}
      </ul>
      <Form label="New card" button="Add" onSubmit={add} />
    </>
  );
}

function Editor({ client, name, onSaved }) {
  const { value: held, error } = useLock(client, name.replace("/cards/", "/locks/"));
  if (error) {
    return <p role="alert">You do not hold this card's lock. Cancel, and edit it again.</p>;
  }
  if (held === null) return <p>Waiting for this card's lock…</p>;
  const save = async (title) => {
    const { succeeded } = await client.txn()
      .when(compare.createRevision(held.key, "==", held.token))
      .do(op.put(name, JSON.stringify({ title })))
      .commit();
    if (!succeeded) throw new Error("The card was not saved, because its lock is lost");
    onSaved();
  };
  return <Form label="New title" button="Save" onSubmit={save} />;
}
