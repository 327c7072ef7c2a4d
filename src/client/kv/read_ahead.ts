import type { KeyValue } from "./key_value.ts";

/** One page of a range. */
export interface PacedPage {
  readonly kvs: readonly KeyValue[];
  /** Whether to request the next page at once, instead of after the caller has read this one. */
  readonly readsAhead: boolean;
}

type Fetched =
  | { readonly page: PacedPage | void; readonly next: Promise<Fetched> | null }
  | { readonly error: unknown };

/**
 * Yields each page's keys as soon as it arrives, while later pages load in the background. The
 * caller gets a page's error when it reaches that page.
 */
export async function* readAhead(pages: AsyncIterator<PacedPage, void>): AsyncGenerator<KeyValue> {
  let isOver = false;
  const fetchNext = (): Promise<Fetched> =>
    pages.next().then(
      ({ value: page }) => ({ page, next: page?.readsAhead && !isOver ? fetchNext() : null }),
      (error) => ({ error }),
    );
  try {
    for (let fetched = await fetchNext();; fetched = await (fetched.next ?? fetchNext())) {
      if ("error" in fetched) throw fetched.error;
      if (fetched.page === undefined) return;
      yield* fetched.page.kvs;
    }
  } finally {
    isOver = true;
  }
}
