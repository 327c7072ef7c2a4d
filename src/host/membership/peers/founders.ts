import type { Profile } from "./messages.ts";

/** Whether a peer's cluster lists this process as an initial member that has not started yet. */
export function awaitsFounder({ founders, members }: Profile, { self }: Profile): boolean {
  const founder = founders.find(({ id }) => id === self.id);
  return founder?.instanceId.length === 0 && members.some(({ id }) => id === self.id);
}
