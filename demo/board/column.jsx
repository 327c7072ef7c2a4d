import { useState } from "react";
import { DRAG_TYPE } from "./card.jsx";
import { COLUMNS } from "./layout.js";

/** The row at which a drop lands: above the first card whose middle is below the pointer. */
function rowAt({ currentTarget, clientY }) {
  const cards = [...currentTarget.querySelectorAll("[draggable]")];
  const boxes = cards.map((card) => card.getBoundingClientRect());
  return boxes.filter(({ top, height }) => top + height / 2 < clientY).length;
}

export function Column({ column, cards, renderCard, children: unsavedCards }) {
  const [markedRow, setMarkedRow] = useState(null);
  const names = cards.columns[column];
  const rows = names.map(renderCard);
  if (markedRow !== null) rows.splice(markedRow, 0, <li key="marker" className="marker" />);

  function mark(event) {
    if (!event.dataTransfer.types.includes(DRAG_TYPE)) return;
    event.preventDefault();
    setMarkedRow(rowAt(event));
  }

  function drop(event) {
    setMarkedRow(null);
    const [name, next] = [event.dataTransfer.getData(DRAG_TYPE), names[rowAt(event)]];
    if (cards.titles.has(name) && name !== next) cards.move(name, column, next);
  }

  return (
    <section
      id={`column-${column}`}
      tabIndex={-1}
      aria-label={COLUMNS[column]}
      onDragEnter={mark}
      onDragOver={mark}
      onDragLeave={(event) =>
        event.currentTarget.contains(event.relatedTarget) || setMarkedRow(null)}
      onDrop={drop}
    >
      <h2>{COLUMNS[column]}</h2>
      <ul>{rows}{unsavedCards}</ul>
    </section>
  );
}
