/**
 * Makes a click listener that ignores the second click of a double click. A button whose meaning
 * changes with the first click needs it.
 */
export function firstClick(action: () => void): (event: MouseEvent) => void {
  return ({ detail: clickCount }) => {
    if (clickCount <= 1) action();
  };
}
