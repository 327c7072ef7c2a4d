// @ts-types="./workers.d.ts"
import { DurableObject } from "cloudflare:workers";
import type { ListedBackup } from "../../backend/backups.ts";
import { checkFunction } from "../../client/calls/arguments.ts";
import type { KvorumClient } from "../../client/client.ts";
import type { ClaimedJob, TypedJob } from "../../extras/jobs/worker/handler.ts";
import type { TypedWorkOptions, WorkOptions } from "../../extras/jobs/work.ts";
import type { Run, ScheduleOptions } from "../../extras/schedules/schedule.ts";
import * as ChannelCode from "../../proto/multiplex/channel_code.ts";
import type { Salvage } from "../../host/serverless/salvage.ts";
import { QueueTask } from "./alarm/queue_task.ts";
import { ScheduleTask } from "./alarm/schedule_task.ts";
import {
  type BindingCall,
  type BindingError,
  bindingErrorOf,
  type BindingResult,
} from "./binding_protocol.ts";
import { ObjectHost } from "./object_host.ts";
import type { ObjectOptions } from "./options.ts";
import type { ObjectSocket, ObjectState } from "./platform.ts";
import {
  rejectReplacedHandlers,
  wrapAlarmOverride,
  wrapFetchOverride,
} from "./overrides/handlers.ts";
import { closeSocket } from "./store/hibernating_sockets.ts";
import { ObjectStore } from "./store/object_store.ts";

/**
 * The key of the static method with which a class adds the dashboard to a handler of requests.
 * @internal
 */
export const WITH_DASHBOARD: unique symbol = Symbol("withDashboard");

/**
 * A Durable Object that is one Kvorum store. Export it from a Worker, bind it with SQLite storage,
 * and reach it with {@linkcode connectObject}. It opens its store on the first event after every
 * start.
 *
 * To set options, export a subclass that passes them to the constructor. A subclass can also
 * declare job handlers and schedules, and set an alarm. It must not replace the WebSocket handlers.
 *
 * @example Allow the pages of another origin
 * ```ts
 * import { KvorumObject } from "@kvorum/kvorum/cloudflare";
 *
 * export class ShopStore extends KvorumObject {
 *   constructor(state: object, env: unknown) {
 *     super(state, env, { cors: ["https://shop.example"] });
 *   }
 * }
 * ```
 */
export class KvorumObject extends DurableObject {
  readonly #host: ObjectHost;

  /** The platform calls this with the object's `DurableObjectState` and the Worker's bindings. */
  constructor(state: object, env: unknown, options: ObjectOptions = {}) {
    super(state as never, env as never);
    const dashboard = new.target[WITH_DASHBOARD];
    const context = { state: state as ObjectState, env, options, dashboard };
    this.#host = new ObjectHost(context, {
      onAlarm: () => this.onAlarm(),
      onConstructed: () => rejectReplacedHandlers(this, wrappedAlarm),
    });
    const { alarm, fetch } = KvorumObject.prototype;
    if (this.alarm !== alarm) wrapAlarmOverride(this, this.#host.tasks, alarm.bind(this));
    wrapFetchOverride(this, fetch.bind(this));
    const wrappedAlarm = this.alarm;
  }

  /** @internal */
  static [WITH_DASHBOARD](
    rest: (request: Request) => Promise<Response>,
  ): (request: Request) => Promise<Response> {
    return rest;
  }

  /**
   * Returns a client with full access, whose calls cost no request. All requests and handlers of
   * the object share it, so its `close` has no effect.
   *
   * Inside `ctx.storage.transaction`, its writes commit or roll back with the subclass's own. Await
   * them there. Calls that wait for other clients, such as a watch, are rejected inside that method
   * and inside `ctx.blockConcurrencyWhile`.
   */
  localClient(): KvorumClient {
    return this.#host.client;
  }

  /**
   * Deletes the store and all other storage of the object, for good: jobs and schedules stop, and
   * every later request fails. A job may call it too. Only `restoreObject` or
   * `ctx.storage.deleteAll()` makes the object usable again.
   */
  deleteStore(): Promise<void> {
    return this.#host.deleteForGood();
  }

  /** Like the other form of `workOnAlarm`, but passes each job's decoded value as `data`. */
  workOnAlarm<T>(
    name: string,
    options: Omit<TypedWorkOptions<T>, "signal" | "untilEmpty" | "gracePeriodMs">,
    run: (job: TypedJob<T>) => void | Promise<void>,
  ): void;
  /**
   * Like the client's `work`, but runs from the alarm when a job is due, and the object hibernates
   * in between. Call it in the constructor.
   *
   * @throws {TypeError} if an option is invalid
   */
  workOnAlarm(
    name: string,
    options: Omit<WorkOptions, "signal" | "untilEmpty" | "gracePeriodMs">,
    run: (job: ClaimedJob) => void | Promise<void>,
  ): void;
  workOnAlarm(name: string, options: WorkOptions, run: (job: never) => void | Promise<void>): void {
    checkDeclaration(options, run);
    const handler = run as (job: ClaimedJob) => void | Promise<void>;
    this.#host.declare(new QueueTask(name, options, handler));
  }

  /**
   * Like the client's `schedule`, but runs from the alarm, and the object hibernates in between.
   * Call it in the constructor. The schedule starts with the store's next request. A run that
   * throws is logged and retried.
   *
   * @throws {TypeError} if an option is invalid
   */
  scheduleOnAlarm(
    name: string,
    options: Omit<ScheduleOptions, "signal">,
    run: (run: Run) => void | Promise<void>,
  ): void {
    checkDeclaration(options, run);
    this.#host.declare(new ScheduleTask(name, options, run));
  }

  /**
   * Runs at the time that the subclass has set with `ctx.storage.setAlarm`. If it throws, it is
   * retried. Unlike `alarm`, it is not called for the store's own work.
   */
  onAlarm(): void | Promise<void> {}

  /**
   * Takes a backup for the option `backup`, if one is due. The object's alarm does so too, so call
   * it only to wait for the outcome, for example on a stub from a cron trigger.
   *
   * @returns The new backup, or null if none was due or the object has no store.
   * @throws {TypeError} if the option is not set
   * @throws {KvorumError} with code `UNAVAILABLE` if the backup fails
   */
  backUpIfDue(): Promise<ListedBackup | null> {
    return this.#host.backUpIfDue();
  }

  /**
   * Checks every page of the store, and backs up what is readable; see {@linkcode Salvage}. Call it
   * on a stub. The store keeps serving requests, and need not be able to open.
   */
  salvageStore(): Promise<Salvage> {
    return this.#host.salvage();
  }

  /**
   * Serves outside clients: the JSON API, Kvorum's WebSocket protocol, the dashboard and probes.
   * Responds with 403 while authentication is disabled, unless `allowUnauthenticated` is set. A
   * request never has the rights of the binding, so a Worker can forward any request to it.
   */
  async fetch(request: Request): Promise<Response> {
    return await this.#host.fetch(request);
  }

  /** Expires leases, and runs jobs, schedules and `onAlarm`. The platform calls this. */
  async alarm(info?: { readonly retryCount: number }): Promise<void> {
    await this.#host.tasks.ring(() => this.#host.openIfExists(), info?.retryCount);
  }

  /** Serves a client's message. The platform calls this. */
  async webSocketMessage(webSocket: object, message: ArrayBuffer | string): Promise<void> {
    const socket = webSocket as ObjectSocket;
    const store = await this.#host.openIfExists().catch(bindingErrorOf);
    const channel = this.#host.channelOf(socket, store instanceof ObjectStore ? store : null);
    if (channel !== undefined) channel.receive(message);
    else closeSocket(socket, ChannelCode.Unavailable, "the store has restarted");
  }

  /** Ends a client's connection, without waking the store. The platform calls this. */
  async webSocketClose(webSocket: object): Promise<void> {
    const socket = webSocket as ObjectSocket;
    closeSocket(socket, ChannelCode.Normal, "");
    this.#host.channelOf(socket, await this.#host.ifOpen())?.closed();
  }

  /** Ends a broken connection. The platform calls this. */
  webSocketError(webSocket: object): Promise<void> {
    return this.webSocketClose(webSocket);
  }

  /**
   * Serves calls of `connectObject`.
   * @internal
   */
  async kvorumCall(
    client: bigint,
    calls: readonly BindingCall[],
  ): Promise<BindingResult[] | BindingError> {
    const store = await this.#host.open();
    return store instanceof ObjectStore ? await store.call(client, calls) : store;
  }

  /**
   * Lets `connectObject` open one WebSocket with full access.
   * @internal
   */
  async kvorumTicket(): Promise<string | BindingError> {
    const store = await this.#host.open();
    return store instanceof ObjectStore ? store.binding.issueTicket() : store;
  }

  /**
   * Serves `restoreObject`.
   * @internal
   */
  async kvorumRestore(
    backup: ReadableStream<Uint8Array>,
    byteLength: number,
    takenMs?: number,
  ): Promise<null | BindingError> {
    return await this.#host.restore(backup, byteLength, takenMs).then(() => null, bindingErrorOf);
  }

  /**
   * Does nothing. Each request renews the object's CPU limit, which a long restore would exceed.
   * @internal
   */
  kvorumPing(): void {}

  /**
   * Serves `deleteObject`.
   * @internal
   */
  kvorumDelete(): Promise<void> {
    return this.#host.deleteForGood();
  }
}

/** @throws {TypeError} if a queue or schedule has a signal or no handler */
function checkDeclaration(options: object, run: unknown): void {
  checkFunction(run, "third argument");
  const name = ["signal", "deadlineMs", "untilEmpty", "gracePeriodMs"].find((it) => it in options);
  if (name !== undefined) {
    throw new TypeError(`Cannot use ${name}: the alarm starts and stops the work`);
  }
}
