import { type Command, CommandKind } from "../../proto/command.ts";
import type { HashedStore } from "../mvcc/hashed_store.ts";
import { PREFETCH_KEYS_MAX } from "../mvcc/index/key_table.ts";

/** How many commands are decoded and prefetched at a time. */
export const LOOK_AHEAD_COMMANDS: number = PREFETCH_KEYS_MAX;

const KEY_TAG = 0x0a;

/**
 * Prefetches into the CPU cache the index entries that upcoming puts and deletes will read.
 *
 * Why: in a large store each put suffers several dependent cache misses; prefetching overlaps those
 * of many puts. This is only a hint. It assumes a well-formed body that starts with a short key,
 * and a wrong guess is harmless.
 */
export function lookAhead({ table }: HashedStore, commands: readonly Command[]): void {
  for (const { kind, body } of commands) {
    if (kind !== CommandKind.Put && kind !== CommandKind.DeleteRange) continue;
    const end = 2 + body[1];
    if (body[0] === KEY_TAG && end <= body.length) table.expect(body, 2, end);
  }
  table.touchExpected();
}
