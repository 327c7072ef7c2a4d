import { backoffMs } from "../../../base/backoff.ts";
import { pause } from "../../../platform/wait.ts";
import type { KvorumClient } from "../../client.ts";
import { SESSION_RETRY_MS } from "../../limits.ts";
import { isStoreFull } from "../server_errors.ts";
import { type HoldOptions, isTransient, runInSessions } from "../sessions/hold.ts";
import type { Session } from "../sessions/session.ts";
import type { Live } from "./live.ts";
import { Registration } from "./services.ts";
import { toJson } from "../../json.ts";

/** The pause before a full store gets the next registration. Freeing space may take an operator. */
const FULL_RETRY = { minMs: SESSION_RETRY_MS, maxMs: 10_000 };

/** Keeps one address registered with its latest metadata, in one session after another. */
export class Registrar<T> {
  readonly #client: KvorumClient;
  readonly #service: string;
  readonly #address: string;
  readonly #first = Promise.withResolvers<number>();
  #data: T;
  /** The registrations that a full store has refused since the last that succeeded. */
  #refusals = 0;
  #registration: Registration | null = null;
  #publishing: Promise<void> | null = null;
  /** The next write, shared by all updates made while the current one is in flight. */
  #next: Promise<void> | null = null;

  constructor(client: KvorumClient, service: string, address: string, data: T) {
    this.#client = client;
    this.#service = service;
    this.#address = address;
    this.#data = data;
  }

  /** Resolves with the revision of the first registration. It never rejects. */
  get firstRevision(): Promise<number> {
    return this.#first.promise;
  }

  /**
   * Writes the key, and rewrites it after each deletion, until the signal aborts.
   * @param view Returns the view that follows the key. It is first called once a session is open.
   * @param isListed Whether a value of that view includes the key.
   */
  async stay<V>(
    view: () => Live<V>,
    isListed: (value: V) => boolean,
    options: HoldOptions & { readonly signal: AbortSignal },
  ): Promise<void> {
    const { clock, prng } = this.#client;
    for (;;) {
      try {
        return await runInSessions(
          this.#client,
          options,
          (session, signal) => this.#stayIn(session, view(), isListed, signal),
          { excludesNoOne: true },
        );
      } catch (error) {
        // The first registration has a caller, which gets the error.
        if (this.#registration === null || !isStoreFull(error)) throw error;
        await pause(clock, backoffMs(FULL_RETRY, this.#refusals++, prng), options.signal);
      }
    }
  }

  async #stayIn<V>(
    session: Session,
    view: Live<V>,
    isListed: (value: V) => boolean,
    signal: AbortSignal,
  ): Promise<void> {
    while (!signal.aborted) {
      const metadata = this.#data;
      this.#registration = await Registration.register(session, this.#service, this.#address, {
        metadata,
        signal,
      });
      const { revision } = this.#registration;
      this.#first.resolve(revision);
      this.#refusals = 0;
      // Publish an update that was made during the registration.
      if (this.#data !== metadata) await this.update(this.#data);
      await view.until((value) => view.revision >= revision && !isListed(value), { signal });
      // Without a pause, a client that keeps deleting the key would cause a tight loop of writes.
      await pause(this.#client.clock, SESSION_RETRY_MS, signal);
    }
  }

  /** Replaces the metadata, at once or after reconnecting. */
  async update(data: T): Promise<void> {
    // Data that JSON rejects must not be kept, or the next registration would fail too.
    toJson(data ?? null);
    this.#data = data;
    await (this.#next ??= this.#publishNext());
  }

  /** Writes one update at a time: of two in flight, the older could be applied last. */
  async #publishNext(): Promise<void> {
    // The caller of that update gets its error.
    await this.#publishing?.catch(() => {});
    this.#next = null;
    await (this.#publishing = this.#publish());
  }

  async #publish(): Promise<void> {
    const registration = this.#registration;
    if (this.#client.status.failure !== null) throw this.#client.status.failure;
    if (registration === null || registration.lost.aborted) return;
    try {
      await registration.update(this.#data, { signal: registration.lost, deadlineMs: Infinity });
    } catch (error) {
      // The next registration publishes the data. This one may have ended before its session
      // noticed.
      const hasEnded = Object(error).code === "FAILED_PRECONDITION";
      if (!hasEnded && !isTransient(error, registration.lost)) throw error;
    }
  }
}
