import type { Backend } from "../../backend/backend.ts";

/** The least time between two lines in the log. */
const LOG_INTERVAL_MS = 10_000;

const counts = new WeakMap<Backend, number>();

/** How many writes of bearers a backend's services have refused for lack of space. */
export function refusedWriteCount(backend: Backend): number {
  return counts.get(backend) ?? 0;
}

/** Counts the writes that are refused for lack of space, and logs some of them. */
export class RefusalReports {
  readonly #backend: Backend;
  readonly #log: (problem: string) => void;
  #loggedMs = -Infinity;

  constructor(backend: Backend, log: (problem: string) => void = () => {}) {
    this.#backend = backend;
    this.#log = log;
  }

  /** @param bearer The issuer and the subject, as the audit log names them. */
  add(bearer: string, { message }: Error): void {
    const backend = this.#backend;
    counts.set(backend, refusedWriteCount(backend) + 1);
    const nowMs = backend.clock.nowMs();
    if (nowMs - this.#loggedMs < LOG_INTERVAL_MS) return;
    this.#loggedMs = nowMs;
    const reason = message.replace(/^kvorum: /, "");
    this.#log(`A write with the scoped token of ${JSON.stringify(bearer)} was refused: ${reason}`);
  }
}
