import type { Clock } from "../../base/clock.ts";
import { isOutage } from "../errors.ts";
import type { KeyValue } from "./key_value.ts";
import type { PacedPage } from "./range_pages.ts";

type Fetched =
  | { readonly page: PacedPage; readonly ahead: Promise<Fetched> | null }
  | { readonly error: unknown };

/**
 * Yields each page's keys as soon as it arrives, while later pages load in the background. A page's
 * deadline counts from when the caller reaches it, so an outage during the loop's body is no error.
 * @param read Reads the next page. A retry passes the rest of the deadline.
 */
export async function* readAhead(
  read: (leftMs?: number) => Promise<PacedPage>,
  deadlineMs: number,
  clock: Clock,
): AsyncGenerator<readonly KeyValue[]> {
  let isOver = false;
  const fetchNext = (leftMs?: number): Promise<Fetched> =>
    read(leftMs).then(
      (page) => ({ page, ahead: page.next === "at once" && !isOver ? fetchNext() : null }),
      (error) => ({ error }),
    );
  async function reach(ahead: Promise<Fetched>): Promise<Fetched> {
    const endMs = clock.nowMs() + deadlineMs;
    const fetched = await ahead;
    const leftMs = Math.floor(endMs - clock.nowMs());
    const isRetried = "error" in fetched && isOutage(fetched.error) && leftMs > 0;
    return isRetried ? fetchNext(leftMs) : fetched;
  }
  try {
    for (let fetched = await fetchNext();;) {
      if ("error" in fetched) throw fetched.error;
      yield fetched.page.kvs;
      if (fetched.page.next === "never") return;
      fetched = await (fetched.ahead ? reach(fetched.ahead) : fetchNext());
    }
  } finally {
    isOver = true;
  }
}
