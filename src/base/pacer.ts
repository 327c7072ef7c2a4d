import type { Clock } from "./clock.ts";
import { sleep } from "./sleep.ts";

/** Work yields to the event loop after this long. */
const TURN_MS = 4;

/** Await it between two short steps of long work. It lets other tasks run when that is due. */
export type Pacer = () => Promise<void> | null;

/** Paces work that awaits between its steps, but may get every result without leaving its turn. */
export function pacerOf(clock: Clock): Pacer {
  let begunMs = clock.nowMs();
  const beginTurn = () => {
    begunMs = clock.nowMs();
  };
  return () => clock.nowMs() - begunMs >= TURN_MS ? sleep(clock, 0).then(beginTurn) : null;
}
