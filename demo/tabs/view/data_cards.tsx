/** The counter and the list, which every tab watches. */
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { type Command, ITEMS_MAX, type TabState } from "../state.ts";

const ITEM_LENGTH_MAX = 60;

/** The properties of each card. */
export interface CardProps {
  readonly state: TabState;
  readonly send: (command: Command) => void;
}

/** Says why a tab has no data to show. */
export function whyNoData({ phase }: TabState): string {
  return phase === "spare" || phase === "stopped"
    ? "This tab runs no member."
    : "Waiting for a majority.";
}

/** Says how many of a card's writes wait, and for what. */
function waitNotice({ phase }: TabState, count: number): VNode | null {
  const writes = count === 1 ? "1 write waits" : `${count} writes wait`;
  const awaited = phase === "spare" ? "a free member" : "a majority";
  return count === 0 ? null : <span>{writes} for {awaited}.</span>;
}

/** One key, which any tab increments. */
export function CounterCard({ state, send }: CardProps): VNode {
  const { data, pendingWrites } = state;
  const increments = pendingWrites.filter(({ type }) => type === "increment");
  return (
    <section aria-labelledby="counter-title">
      <h2 id="counter-title">
        Counter <code>transact(client, …)</code>
      </h2>
      <div class="row">
        <output id="count" aria-label="Count">
          {data?.count ?? <span class="unknown">?</span>}
        </output>
        <p id="pending">{waitNotice(state, increments.length)}</p>
        <button id="add" type="button" onClick={() => send({ type: "increment" })}>Add one</button>
      </div>
    </section>
  );
}

/** One key per item. */
export function ListCard({ state, send }: CardProps): VNode {
  const field = useRef<HTMLInputElement>(null);
  const items = state.data?.items ?? [];
  const writes = state.pendingWrites.filter(({ type }) => type !== "increment");
  // The watch can show an item before its write has returned.
  const waiting = writes.filter((write) => write.type === "addItem")
    .filter(({ key }) => !items.some((item) => item.key === key));
  const isFull = items.length + waiting.length >= ITEMS_MAX;
  const add = (event: Event) => {
    event.preventDefault();
    const key = `list/${crypto.randomUUID()}`;
    send({ type: "addItem", key, text: field.current!.value.trim() });
    field.current!.value = "";
    // The button is disabled once the list is full.
    field.current!.focus();
  };
  const remove = (key: string, { detail: clickCount }: MouseEvent) => {
    // The second click of a double click hits the item that has moved up.
    if (clickCount > 1) return;
    send({ type: "removeItem", key });
    // The button is about to disappear, so a keyboard's user needs another place.
    if (clickCount === 0) field.current!.focus();
  };
  return (
    <section aria-labelledby="list-title">
      <h2 id="list-title">
        Shared list <code>Live.follow(client, …)</code>
      </h2>
      <form class="row" onSubmit={add}>
        <input
          id="item"
          ref={field}
          aria-label="New item"
          placeholder={isFull ? "Remove an item first" : "Buy milk"}
          autocomplete="off"
          required
          pattern=".*\S.*"
          maxLength={ITEM_LENGTH_MAX}
        />
        <button id="add-item" type="submit" disabled={isFull}>Add item</button>
      </form>
      <ul id="items" aria-live="polite">
        {items.map(({ key, text, author }) => (
          <li key={key}>
            <span>{text}</span> <small>from {author}</small>
            <button
              type="button"
              aria-label={`Remove ${text}`}
              onClick={(event) => remove(key, event)}
            >
              ×
            </button>
          </li>
        ))}
      </ul>
      <ul id="waiting-items">
        {waiting.map(({ key, text }) => (
          <li key={key}>
            {text} <small>not saved yet</small>
          </li>
        ))}
      </ul>
      <p id="list-pending">{waitNotice(state, writes.length)}</p>
      {items.length + waiting.length === 0 && (
        <p class="hint">
          {state.data === null ? whyNoData(state) : "A watch shows each new item in every tab."}
        </p>
      )}
    </section>
  );
}
