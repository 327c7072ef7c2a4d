import { checkNames, checkString } from "../../calls/arguments.ts";
import type { KvorumClient } from "../../client.ts";
import { isTransient, runInSessions } from "../sessions/hold.ts";
import { Live } from "./live.ts";
import { endpointsIn, Registration, type ServiceEndpoint } from "./services.ts";
import { aborted, uniqueName } from "../wait.ts";

/** Options of {@linkcode Presence.join}. */
export interface PresenceOptions {
  /**
   * Seconds until a crashed or disconnected participant disappears.
   *
   * @default {10}
   */
  readonly ttlSeconds?: number;
}

/**
 * One participant of a group, with a live list of all participants in `value`. Each one's data is
 * its `metadata`. A disconnected participant rejoins automatically.
 *
 * It uses the keys of {@linkcode Registration}, so it also lists the servers of a service.
 *
 * @example List the users in a room
 * ```ts
 * import { Presence } from "@kvorum/kvorum/client";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * await using ann = await Presence.join(cluster.client, "room/7", { name: "Ann" });
 * await using bob = await Presence.join(cluster.client, "room/7", { name: "Bob" });
 *
 * await bob.update({ name: "Bob", isTyping: true });
 * const both = await ann.until((others) => others.length === 2);
 * console.log(both.map(({ metadata }) => metadata));
 * ```
 */
export class Presence extends Live<readonly ServiceEndpoint[]> {
  /** This participant's `address` in the list. */
  readonly id: string;
  readonly #client: KvorumClient;
  #data: unknown;
  #registration: Registration | null = null;
  #publishing: Promise<void> | null = null;
  /** The next write, shared by all updates made while the current one is in flight. */
  #next: Promise<void> | null = null;

  private constructor(
    client: KvorumClient,
    group: string,
    data: unknown,
    options: PresenceOptions,
  ) {
    const id = uniqueName(client);
    super(
      client,
      { prefix: `${group}/` },
      (keys) => endpointsIn(keys, `${group}/`),
      (signal) =>
        runInSessions(client, { ...options, signal }, async (session, signal) => {
          const metadata = this.#data;
          this.#registration = await Registration.register(session, group, id, { metadata });
          // Publish an update that was made during the registration.
          if (this.#data !== metadata) await this.update(this.#data);
          await aborted(signal);
        }),
    );
    this.id = id;
    this.#client = client;
    this.#data = data;
  }

  /**
   * Joins a group until it is closed. Throws a `KvorumError` if the server rejects the registration.
   */
  static async join(
    client: KvorumClient,
    group: string,
    data: unknown = null,
    options: PresenceOptions = {},
  ): Promise<Presence> {
    checkNames(options, ["ttlSeconds"]);
    const presence = new Presence(client, checkString(group, "place"), data, options);
    await presence.until((others) => others.some(({ address }) => address === presence.id));
    return presence;
  }

  /** Replaces this participant's data, at once or after reconnecting. */
  update(data: unknown): Promise<void> {
    this.#data = data;
    return this.#next ??= this.#publishNext();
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
