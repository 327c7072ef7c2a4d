import { COLUMNS } from "./layout.js";

export const DRAG_TYPE = "application/x-board-card";

/** The second click of a double click would hit the card that has taken this one's place. */
const firstClick = (action) => (event) => event.detail <= 1 && action();

export function Card({ name, cards, edits, editingUsers }) {
  const title = cards.titles.get(name);
  const draft = edits.texts.get(name);
  const isOpen = edits.open === name;
  const column = cards.columns.findIndex((names) => names.includes(name));
  const names = cards.columns[column];
  const row = names.indexOf(name);
  const moves = [
    { sign: "←", way: "left", isPossible: column > 0, to: [column - 1] },
    { sign: "↑", way: "up", isPossible: row > 0, to: [column, names[row - 1]] },
    { sign: "↓", way: "down", isPossible: row < names.length - 1, to: [column, names[row + 2]] },
    { sign: "→", way: "right", isPossible: column < COLUMNS.length - 1, to: [column + 1] },
  ];
  async function remove() {
    if (confirm(`Delete "${title}"?`) && await cards.remove(name)) edits.close(name);
  }
  return (
    <li
      id={name}
      tabIndex={-1}
      aria-busy={cards.pending.has(name)}
      aria-current={isOpen}
      draggable
      onDragStart={(event) => event.dataTransfer.setData(DRAG_TYPE, name)}
    >
      <span>{title}</span>
      {editingUsers.map((user) => <small key={user}>{user} is editing</small>)}
      {draft !== undefined && !isOpen && <small>Your unsaved title: {draft}</small>}
      <button type="button" onClick={() => edits.edit(name)}>Edit</button>
      <button type="button" onClick={remove}>Delete</button>
      <div className="moves">
        {moves.map(({ sign, way, isPossible, to }) => (
          <button
            key={way}
            id={`${name}/${way}`}
            type="button"
            aria-label={`Move ${title} ${way}`}
            aria-disabled={!isPossible}
            onClick={firstClick(() => isPossible && cards.move(name, ...to))}
          >
            {sign}
          </button>
        ))}
      </div>
    </li>
  );
}

/** A title that only this browser has. */
export function UnsavedCard({ title, isSending, note, action, retry, discard }) {
  return (
    <li className="unsaved" aria-busy={isSending}>
      <span>{title}</span>
      {isSending ? <small>Saving…</small> : (
        <>
          <p role="alert">{note}</p>
          <button type="button" onClick={firstClick(retry)}>{action}</button>
          <button type="button" onClick={firstClick(discard)}>Discard</button>
        </>
      )}
    </li>
  );
}
