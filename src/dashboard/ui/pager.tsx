import type { VNode } from "preact";
import { hrefOf, type Route } from "./route.ts";
import { formatExact } from "./units.ts";

const PAGE_ITEMS = 50;

/** A part of a list. */
export interface Page<T> {
  readonly items: readonly T[];
  /** Counts from 1. */
  readonly number: number;
  /** The length of the whole list. */
  readonly total: number;
}

/** The page that the address names, or the nearest one that exists. */
export function pageOf<T>(all: readonly T[], requested: string | undefined): Page<T> {
  const last = Math.ceil(all.length / PAGE_ITEMS);
  const number = Math.max(1, Math.min(last, Math.trunc(Number(requested)) || 1));
  const items = all.slice((number - 1) * PAGE_ITEMS, number * PAGE_ITEMS);
  return { items, number, total: all.length };
}

interface PagerProps {
  readonly page: Page<unknown>;
  /** The address of the list. Its links set the parameter `page`. */
  readonly route: Route;
}

/** Links to the neighbouring pages, or nothing if there is only one. */
export function Pager({ page: { number, total }, route }: PagerProps): VNode | null {
  if (total <= PAGE_ITEMS) return null;
  const end = Math.min(total, number * PAGE_ITEMS);
  const hrefTo = (page: number) => hrefOf(route.page, { ...route.params, page: `${page}` });
  return (
    <div class="pager">
      <span class="hint" role="status">
        {formatExact((number - 1) * PAGE_ITEMS + 1)} to {formatExact(end)} of {formatExact(total)}
      </span>
      {number > 1 && <a class="button" href={hrefTo(number - 1)}>Previous</a>}
      {end < total && <a class="button" href={hrefTo(number + 1)}>Next</a>}
    </div>
  );
}
