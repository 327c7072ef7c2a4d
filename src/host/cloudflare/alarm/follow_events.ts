import type { Clock } from "../../../base/clock.ts";
import { type KeyRange, toInterval } from "../../../client/key_range.ts";
import type { Machine } from "../../../core/state_machine/machine.ts";
import { create } from "../../../proto/codec.ts";
import type { Event } from "../../../proto/kv.ts";
import { WatchCreateRequest } from "../../../proto/watch.ts";

/** What a task watches. */
interface Following {
  readonly ranges: readonly KeyRange[];
  onEvent(event: Event): void;
  /** Called after each batch of events. */
  onChange(): void;
}

/**
 * Watches a machine directly, so that a task sets the alarm before the writer gets its response.
 * @returns the number of watchers
 */
export function followEvents(
  machine: Machine,
  clock: Clock,
  { ranges, onEvent, onChange }: Following,
): number {
  const stream = machine.watches.openStream(() => clock.defer(takeEvents));
  const takeEvents = () => {
    for (let response = stream.take(); response !== null; response = stream.take()) {
      for (const event of response.events) onEvent(event);
    }
    if (stream.ready) clock.after(0, takeEvents);
    onChange();
  };
  for (const range of ranges) {
    stream.create(create(WatchCreateRequest, toInterval(range)));
  }
  return ranges.length;
}
