import { COLUMNS } from "./layout.js";

const DRAG_TYPE = "application/x-board-card";

/** The second click of a double click would hit the card that has taken this one's place. */
const firstClick = (action) => (event) => event.detail <= 1 && action();

/** The properties of an element that puts a dropped card above the card `next`, or else last. */
export const dropTarget = (cards, column, next) => ({
  onDragOver: (event) => event.dataTransfer.types.includes(DRAG_TYPE) && event.preventDefault(),
  onDrop(event) {
    event.stopPropagation();
    const name = event.dataTransfer.getData(DRAG_TYPE);
    if (cards.titles.has(name) && name !== next) cards.move(name, column, next);
  },
});

export function Card({ name, cards, draft, editingUser, onEdit, onDelete, children: editor }) {
  const title = cards.titles.get(name);
  const column = cards.columns.findIndex((names) => names.includes(name));
  const names = cards.columns[column];
  const row = names.indexOf(name);
  const moves = [
    { sign: "←", way: "left", isPossible: column > 0, to: [column - 1] },
    { sign: "↑", way: "up", isPossible: row > 0, to: [column, names[row - 1]] },
    { sign: "↓", way: "down", isPossible: row < names.length - 1, to: [column, names[row + 2]] },
    { sign: "→", way: "right", isPossible: column < COLUMNS.length - 1, to: [column + 1] },
  ];
  return (
    <li
      id={name}
      tabIndex={-1}
      aria-busy={cards.pending.has(name)}
      draggable={!editor}
      onDragStart={(event) => event.dataTransfer.setData(DRAG_TYPE, name)}
      {...dropTarget(cards, column, name)}
    >
      <span>{title}</span>
      {editingUser && <small>{editingUser} is editing</small>}
      {draft !== undefined && !editor && <small>Your unsaved title: {draft}</small>}
      <button type="button" onClick={firstClick(onEdit)}>{editor ? "Cancel" : "Edit"}</button>
      <button type="button" onClick={() => confirm(`Delete "${title}"?`) && onDelete()}>
        Delete
      </button>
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
      {editor}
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
