import { NO_LEASES } from "../../../backend/backend.ts";
import type { ListedBackup } from "../../../backend/backups.ts";
import type { HostBackups } from "../../../host/backups/plan.ts";
import type { Services } from "../../../api/services/services.ts";
import { type FetchHandler, ServingStack } from "../../../api/serving_stack.ts";
import type { MultiplexLimits } from "../../../api/websocket/limits.ts";
import { KvorumError } from "../../../client/errors.ts";
import { OutsideAccess } from "../../../host/serverless/outside_access.ts";
import type { SharedLog } from "../../../backend/serverless/shared_log.ts";
import type { Stoppable } from "../../../base/clock.ts";
import { setRemote } from "../../../base/remote.ts";
import type { Channel } from "../../../net/channel/channel.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { MULTIPLEX_PATH } from "../../../proto/multiplex/numbers.ts";
import { type BindingCall, type BindingResult, TICKET_HEADER } from "../binding_protocol.ts";
import { BindingServer } from "./binding_server.ts";
import { HibernatingClock } from "./hibernating_clock.ts";
import { HibernatingSockets, type SocketChannel } from "./hibernating_sockets.ts";
import type { CatchUpTurn } from "./catch_up_turn.ts";
import type { CriticalSections } from "./critical_sections.ts";
import { objectDatabase } from "./object_database.ts";
import { fencedDriver } from "./storage_driver.ts";
import {
  INTAKE_BYTES_MAX,
  type ObjectContext,
  openInstance,
  type StoreInstance,
} from "./store_instance.ts";
import type { ObjectSocket } from "../platform.ts";

/** The limits of each WebSocket. */
export const SOCKET_LIMITS: Partial<MultiplexLimits> = {
  callBytesMax: 4 * 1_048_576,
  unreadBytesMax: INTAKE_BYTES_MAX,
  // The platform responds to pings, so the object cannot see them. It also detects dead
  // connections.
  idleMs: Number.MAX_SAFE_INTEGER,
};
/** Watchers learn of the store's revision this long after it has changed. */
const PROGRESS_DELAY_MS = 250;
/** Below a second, so that the timer is not lazy and fires before the object hibernates. */
const EARLY_SNAPSHOT_MS = 500;

/** What a store is opened with. */
interface StoreContext extends ObjectContext {
  readonly sections: CriticalSections;
  readonly catchUpTurn: CatchUpTurn;
  /** Aborts, with a message, when the object's storage is deleted or its class is reloaded. */
  readonly stopped: AbortSignal;
  readonly newClusterId: bigint | undefined;
  /** Called when the log is loaded. Hashing `rootPassword` may take further turns. */
  onLoaded(): void;
}

/** The open store of a Durable Object: its log, services and connections, until it hibernates. */
export class ObjectStore {
  readonly log: SharedLog;
  readonly services: Services;
  readonly binding: BindingServer;
  /** Null without the option `backup`. */
  readonly backups: HostBackups | null;
  readonly #clock: HibernatingClock;
  readonly #bindingSockets: HibernatingSockets;
  readonly #outsideSockets: HibernatingSockets;
  readonly #serveOutside: FetchHandler;
  readonly #closeLog = () => this.log.close();
  /** The revision that watchers were last told of. */
  #reportedRevision: number;
  #progressTimer: Stoppable | null = null;
  /**
   * Aborts when the object's storage is deleted or its class is reloaded, which closes the store.
   */
  readonly stopped: AbortSignal;
  /** Resolves when the store has failed and closed its connections. */
  readonly closed: Promise<unknown>;
  /** Opens a channel with full access, for a client inside the object. */
  readonly dial: () => Channel;

  /** @throws if the options are invalid, or the storage is unusable or corrupt */
  static async open(context: StoreContext): Promise<ObjectStore> {
    const { state: { storage }, options, sections, stopped, newClusterId } = context;
    const clock = new HibernatingClock(PLATFORM_CLOCK);
    let isLoading = true;
    // Safety: without a sync, creating or loading takes one turn, so no section begins in the
    // middle of it.
    const sync = () => isLoading ? null : context.catchUpTurn.sync();
    const driver = fencedDriver(storage, sections, stopped, sync);
    const hold = clock.hold();
    try {
      const instance = await openInstance(context, {
        database: objectDatabase(storage, options, driver),
        clock,
        newClusterId,
        earlySnapshotMs: EARLY_SNAPSHOT_MS,
        signal: stopped,
        backsUp: true,
        onLoaded() {
          isLoading = false;
          context.onLoaded();
        },
        // The work that a deletion interrupts has not failed.
        isReported: () => !stopped.aborted,
      });
      if (stopped.aborted) await instance.log.close();
      stopped.throwIfAborted();
      return new ObjectStore(context, instance, clock);
    } catch (error) {
      if (!stopped.aborted) throw error;
      throw new KvorumError("UNAVAILABLE", stopped.reason, { retryable: true });
    } finally {
      hold.stop();
    }
  }

  private constructor(
    { state, options, dashboard, stopped }: StoreContext,
    { log, services, backups }: StoreInstance,
    clock: HibernatingClock,
  ) {
    this.log = log;
    this.services = services;
    this.backups = backups;
    this.stopped = stopped;
    stopped.addEventListener("abort", this.#closeLog);
    this.#clock = clock;
    this.#reportedRevision = log.machine.store.revision;
    this.binding = new BindingServer(log, services);
    const inside = new ServingStack(services, [], SOCKET_LIMITS);
    this.dial = () => inside.sockets.connect();
    const outside = new OutsideAccess(log, services, options, {
      sockets: () => (path, request) =>
        path === MULTIPLEX_PATH ? this.#outsideSockets.accept(request, addressOf(request)) : null,
      socketLimits: SOCKET_LIMITS,
      dashboard,
    });
    this.#serveOutside = outside.fetch;
    this.#bindingSockets = new HibernatingSockets(state, inside.sockets, "binding");
    this.#outsideSockets = new HibernatingSockets(state, outside.stack.sockets, "outside");
    this.#bindingSockets.resumeAll();
    this.#outsideSockets.resumeAll();
    outside.disconnectIfExposed();
    this.closed = log.closed.finally(() => {
      stopped.removeEventListener("abort", this.#closeLog);
      backups?.stop();
      for (const stack of [outside.stack, inside]) stack.close();
    });
  }

  /** Whether a client is connected. After hibernation, it may not have resumed its watches yet. */
  get hasSockets(): boolean {
    return this.#outsideSockets.size + this.#bindingSockets.size > 0;
  }

  /** Serves an HTTP request. Only a valid ticket gives it more rights than its credentials do. */
  async fetch(request: Request): Promise<Response> {
    this.#onEvent();
    const ticket = request.headers.get(TICKET_HEADER);
    if (ticket !== null) {
      if (this.binding.redeem(ticket)) return this.#bindingSockets.accept(request, "");
      return invalidTicketResponse();
    }
    setRemote(request, { address: addressOf(request), certificateName: "" });
    // The object cannot hibernate during a request, whose timeouts and heartbeats need timers.
    const hold = this.#clock.hold();
    try {
      return afterBody(await this.#serveOutside(request), () => hold.stop());
    } catch (error) {
      hold.stop();
      throw error;
    }
  }

  /** Serves calls of a Worker that holds the binding. */
  call(client: bigint, calls: readonly BindingCall[]): Promise<BindingResult[]> {
    this.#onEvent();
    return this.binding.serve(client, calls);
  }

  /** The channel of a socket that has an event, or undefined if its connection has ended. */
  channelOf(socket: ObjectSocket): SocketChannel | undefined {
    this.#onEvent();
    return this.#outsideSockets.channelOf(socket) ?? this.#bindingSockets.channelOf(socket);
  }

  /** Applies the entries that a `GuestStore` has committed. */
  async catchUp(): Promise<void> {
    this.#onEvent();
    await this.log.linearize(NO_LEASES);
    // This sets aside the reserve for full storage, which a guest cannot write.
    this.log.hasSpaceFor(1);
  }

  /** Expires the leases that are due. */
  runDue(): Promise<void> {
    this.#onEvent();
    return this.log.runDue();
  }

  /** Takes a backup if one is due. Call it only if the store has backups. */
  backUpIfDue(): Promise<ListedBackup | null> {
    this.#onEvent();
    // The timeouts of a backup need timers.
    const hold = this.#clock.hold();
    return this.backups!.backUpIfDue().finally(() => hold.stop());
  }

  /** Closes the store and its connections. */
  async close(): Promise<void> {
    await this.log.close();
    await this.closed;
  }

  #onEvent(): void {
    this.#clock.runDue();
    if (!this.hasSockets) return;
    this.#progressTimer ??= this.#clock.after(PROGRESS_DELAY_MS, () => this.#reportProgress());
  }

  /**
   * After hibernation, a client resumes a watch at the last revision it has heard of. Without this
   * report, a watcher of quiet keys would resume at a revision that has since been compacted.
   */
  #reportProgress(): void {
    this.#progressTimer = null;
    const { revision } = this.log.machine.store;
    const isBusy = this.log.counts().proposalsPending > 0;
    if (revision !== this.#reportedRevision) this.services.watch.notifyProgress();
    this.#reportedRevision = revision;
    if (isBusy) this.#onEvent();
  }
}

/** The response to a request for a WebSocket whose ticket the store has not issued. */
export function invalidTicketResponse(): Response {
  return new Response("The ticket is invalid or has expired.\n", { status: 403 });
}

/** The client's address, by which failed logins are throttled. Cloudflare sets this header. */
export function addressOf(request: Request): string {
  return request.headers.get("cf-connecting-ip") ?? "";
}

/** Returns a response that calls `onEnd` once its body has been read or cancelled. */
function afterBody(response: Response, onEnd: () => void): Response {
  if (response.body === null) {
    onEnd();
    return response;
  }
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  // A failure of either side reaches the other one through the pipe.
  response.body.pipeTo(writable).then(onEnd, onEnd);
  return new Response(readable, response);
}
