import { getOrInsert } from "../../base/maps.ts";

/** Terms cycle through this many colours. Neighbours stay distinct for colour-blind users. */
const TERM_COLORS = 8;

/** The custom property of `style.css` that has a term's colour. */
export function termColor(term: number): string {
  return `--term-${term % TERM_COLORS}`;
}

/** Resolves the custom properties of `style.css` to colours that a canvas accepts. */
export class Palette {
  readonly #element: HTMLElement;
  readonly #known = new Map<string, string>();

  /** @param element An element whose own `color` is not visible, because it is overwritten. */
  constructor(element: HTMLElement) {
    this.#element = element;
    matchMedia("(prefers-color-scheme: dark)").onchange = () => this.#known.clear();
  }

  /** The colour of a custom property, such as "--ink". */
  get(name: string): string {
    return getOrInsert(this.#known, name, () => {
      // A property can be `light-dark(…)`, which resolves to one colour only where it is used.
      this.#element.style.color = `var(${name})`;
      return getComputedStyle(this.#element).color;
    });
  }
}
