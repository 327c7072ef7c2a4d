import { useConnection, usePresence } from "@kvorum/kvorum/react";
import { useState } from "react";
import { z } from "zod";
import { Card, UnsavedCard } from "./card.jsx";
import { Column } from "./column.jsx";
import { useDrafts } from "./drafts.js";
import { Editor } from "./editor.jsx";
import { Form } from "./form.jsx";
import { COLUMNS } from "./layout.js";
import { useCards } from "./use_cards.js";
import { useEdits } from "./use_edits.js";
import { useNewCards } from "./use_new_cards.js";

const Person = z.object({ user: z.string(), editing: z.string().nullable() });
const STATES = {
  connecting: "Connecting",
  connected: "Live",
  lost: "Offline",
  closed: "Closed: reload the page",
};

/** Keeps the reason that it first had, because a hook's error changes with the next write. */
function Failure({ text, reason, onDismiss }) {
  const [firstReason] = useState(reason);
  return (
    <p role="alert">
      {text}: {firstReason} <button type="button" onClick={onDismiss}>Dismiss</button>
    </p>
  );
}

export function Board({ client, user }) {
  const { value: state } = useConnection(client);
  const isLive = state === "connected";
  const cards = useCards(client);
  const { unsent, add } = useNewCards(client, user, cards.titles, isLive);
  const edits = useEdits(user, cards, add);
  const [fields, setField] = useDrafts(user, "field/");
  const orphans = [...edits.texts].filter(([name]) => cards.isDeleted(name) && name !== edits.open);
  const reason = (error) => isLive ? error?.message ?? "try again" : "the server cannot be reached";
  const presence = usePresence(client, "board/people", { user, editing: edits.open });
  const people = presence.value.flatMap(({ metadata }) => Person.safeParse(metadata).data ?? []);
  const namesOf = (some) => isLive ? [...new Set(some.map((it) => it.user))] : [];

  const renderCard = (name) => (
    <Card
      key={name}
      {...{ name, cards, edits }}
      editingUsers={namesOf(people.filter((it) => it.editing === name))}
    />
  );

  return (
    <>
      <header>
        <p role="status" className={state}>
          {STATES[state]}
          {isLive && `: ${namesOf(people).join(", ")}`}
        </p>
        {cards.readError && <p role="alert">Cannot read the board: {cards.readError.message}</p>}
        {cards.failures.map(({ id, text, hook }) => (
          <Failure
            key={id}
            text={text}
            reason={reason(cards.errors[hook])}
            onDismiss={() => cards.dismiss(id)}
          />
        ))}
      </header>
      <Form
        label="New card"
        button="Add"
        text={fields.get("title") ?? ""}
        onType={(text) => setField("title", text || null)}
        onSubmit={add}
      />
      <div className="columns" aria-busy={cards.isMoving}>
        {COLUMNS.map((heading, column) => (
          <Column key={heading} {...{ column, cards, renderCard }}>
            {column === 0 && unsent.map((card) => (
              <UnsavedCard
                key={card.name}
                {...card}
                note={card.error ? `Not saved yet: ${reason(card.error)}` : "Not saved yet."}
                action="Retry"
              />
            ))}
            {column === 0 && orphans.map(([name, title]) => (
              <UnsavedCard
                key={name}
                title={title}
                note="The card that you were editing was deleted."
                action="Add again"
                retry={() => edits.addAgain(name)}
                discard={() => edits.close(name)}
              />
            ))}
          </Column>
        ))}
      </div>
      {/* Inside its card, the field would lose its caret at a move, and vanish at a deletion. */}
      {edits.open !== null && (
        <Editor key={edits.open} name={edits.open} {...{ client, user, cards, edits, reason }} />
      )}
    </>
  );
}
