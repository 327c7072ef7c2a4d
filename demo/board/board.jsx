import { useConnection, usePresence } from "@kvorum/kvorum/react";
import { useEffect, useState } from "react";
import { z } from "zod";
import { Card, dropTarget, UnsavedCard } from "./card.jsx";
import { useDrafts } from "./drafts.js";
import { Editor } from "./editor.jsx";
import { Form } from "./form.jsx";
import { COLUMNS } from "./layout.js";
import { useCards } from "./use_cards.js";
import { useNewCards } from "./use_new_cards.js";

const Person = z.object({ user: z.string(), locked: z.string().nullable() });
const STATES = {
  connecting: "Connecting",
  connected: "Live",
  lost: "Offline",
  closed: "Closed: reload the page",
};

export function Board({ client, user }) {
  const [open, setOpen] = useState(null);
  const [locked, setLocked] = useState(null);
  const { value: state } = useConnection(client);
  const isLive = state === "connected";
  const cards = useCards(client, isLive);
  const { unsent, add } = useNewCards(client, user, cards.titles, isLive);
  const [drafts, setDraft] = useDrafts(user, "edit/");
  const [fields, setField] = useDrafts(user, "field/");
  const isDeleted = (name) => cards.isLoaded && !cards.titles.has(name) && !cards.pending.has(name);
  const orphans = [...drafts].filter(([name]) => isDeleted(name));
  const reason = (error) => isLive ? error.message : "the server cannot be reached";
  const presence = usePresence(client, "board/people", { user, locked });
  const people = presence.value.flatMap(({ metadata }) => Person.safeParse(metadata).data ?? []);

  useEffect(() => {
    if (open !== null) document.getElementById(`${open}/title`)?.focus();
  }, [open]);

  function close(name) {
    setDraft(name, null);
    setOpen((current) => current === name ? null : current);
  }

  const renderCard = (name) => (
    <Card
      key={name}
      name={name}
      cards={cards}
      draft={drafts.get(name)}
      editingUser={isLive && people.find((it) => it.locked === name)?.user}
      onEdit={() => open === name ? close(name) : setOpen(name)}
      onDelete={async () => await cards.remove(name) && close(name)}
    >
      {open === name && (
        <Editor
          client={client}
          name={name}
          user={user}
          text={drafts.get(name) ?? cards.titles.get(name)}
          isReadOnly={locked !== name || cards.pending.has(name)}
          onType={(text) => setDraft(name, text)}
          onLock={setLocked}
          onSave={async (title, lock) => await cards.rename(name, title, lock) && close(name)}
        />
      )}
    </Card>
  );

  return (
    <>
      <header>
        <p role="status" className={state}>
          {STATES[state]}
          {isLive && `: ${[...new Set(people.map((it) => it.user))].join(", ")}`}
        </p>
        {cards.readError && <p role="alert">Cannot read the board: {cards.readError.message}</p>}
        {cards.writeError && <p role="alert">Your change failed: {reason(cards.writeError)}</p>}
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
          <section
            key={heading}
            id={`column-${column}`}
            tabIndex={-1}
            aria-label={heading}
            {...dropTarget(cards, column)}
          >
            <h2>{heading}</h2>
            <ul>
              {cards.columns[column].map(renderCard)}
              {column === 0 &&
                unsent.map((card) => (
                  <UnsavedCard
                    key={card.name}
                    {...card}
                    note={card.error ? `Not saved yet: ${reason(card.error)}` : "Not saved yet."}
                    action="Retry"
                  />
                ))}
              {column === 0 && orphans.map(([name, title]) => (
                <UnsavedCard
                  key={`draft of ${name}`}
                  title={title}
                  note="The card that you were editing was deleted."
                  action="Add again"
                  retry={() => {
                    if (title.trim() !== "") add(title.trim());
                    close(name);
                  }}
                  discard={() => close(name)}
                />
              ))}
            </ul>
          </section>
        ))}
      </div>
    </>
  );
}
