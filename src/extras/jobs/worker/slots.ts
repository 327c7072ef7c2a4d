import type { KvorumClient } from "../../../client/client.ts";
import type { Scope } from "./crashes.ts";

/** The workers of each client and its wrappers, which share a process. */
const groups = /* @__PURE__ */ new WeakMap<object, Set<JobSlots>>();

/** The running jobs of one call of `work`. They may outlive the session that started them. */
export class JobSlots {
  readonly count: number;
  /** Wakes the current worker. */
  wake: () => void = () => {};
  /** Called when the client gets another worker. */
  onShared: (() => void) | null = null;
  readonly #group: Set<JobSlots>;
  readonly #running = new Set<Promise<void>>();
  #reserved: Scope | null = null;

  constructor({ shutdown }: KvorumClient, count: number) {
    this.count = count;
    this.#group = (groups.get(shutdown) ?? new Set<JobSlots>()).add(this);
    groups.set(shutdown, this.#group);
    for (const slots of this.#group) slots.onShared?.();
  }

  /** How many more jobs may start. */
  get free(): number {
    for (const slots of this.#group) if (slots.#reserved === "client") return 0;
    return this.#reserved === null ? Math.max(0, this.count - this.#running.size) : 0;
  }

  /** Whether the client has other workers. */
  get sharesClient(): boolean {
    return this.#group.size > 1;
  }

  /** Whether no job is running in this worker or, for the scope "client", in the whole client. */
  isEmpty(scope: Scope): boolean {
    return [...scope === "client" ? this.#group : [this]].every((it) => it.#running.size === 0);
  }

  /** Stops new jobs from starting in `scope`, so that one can run alone. Null allows them again. */
  reserve(scope: Scope | null): void {
    this.#reserved = scope;
    for (const slots of this.#group) slots.wake();
  }

  /**
   * Counts an attempt as running until it ends. With a `scope`, no other job starts in that worker
   * or client meanwhile. The attempt must not reject.
   */
  occupy(attempt: Promise<void>, scope: Scope | null): void {
    if (scope !== null) this.reserve(scope);
    const running: Promise<void> = attempt.then(() => {
      this.#running.delete(running);
      if (scope !== null) this.reserve(null);
      this.wake();
    });
    this.#running.add(running);
  }

  /** Waits for the running handlers, and leaves the client's group. */
  async close(): Promise<void> {
    await Promise.all(this.#running);
    this.#group.delete(this);
  }
}
