import { SqlDatabase } from "../../../backend/serverless/adapters/sql_database.ts";
import { DatabaseRejectedError } from "../../../backend/serverless/errors.ts";
import type { SharedLog } from "../../../backend/serverless/shared_log.ts";
import type { Clock } from "../../../base/clock.ts";
import { errorFromStatus } from "../../../client/errors.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { decode, encodeToBytes } from "../../../proto/codec.ts";
import type { Rpc } from "../../../proto/rpc.ts";
import { bindingErrorOf } from "../binding_protocol.ts";
import { readResults } from "../client/object_link.ts";
import { BindingServer } from "./binding_server.ts";
import { HibernatingClock } from "./hibernating_clock.ts";
import { pagingPolicyOf, whileMissing } from "./object_database.ts";
import { guestDriver } from "./storage_driver.ts";
import { type ObjectContext, openInstance } from "./store_instance.ts";

/** Timers fire in order, so one from outside the section would hold up any that the guest sets. */
const WITHOUT_DELAYS: Clock = {
  ...PLATFORM_CLOCK,
  after(_delayMs, fn) {
    let isStopped = false;
    queueMicrotask(() => isStopped || fn());
    return { stop: () => isStopped = true };
  },
};

/** What a guest is opened with. */
interface GuestContext extends ObjectContext {
  /** Names other tables than those of the object's store. */
  readonly name?: string;
  readonly newClusterId?: bigint | undefined;
  readonly isStoreOpen?: boolean;
  /** Called before the guest serves its first call. */
  onOpened?(log: SharedLog, isNew: boolean): Promise<void>;
}

/**
 * A temporary instance of the store for the calls inside a critical section. It loads the last
 * checkpoint and appends to the log, so its writes commit or roll back with the section.
 *
 * Safety: once the store exists, it writes no page and no checkpoint. Those belong to the open
 * store.
 */
export class GuestStore {
  /** Whether it has written to storage, or tried to. */
  hasWritten = false;
  isClosed = false;
  readonly #opening: Promise<{ readonly log: SharedLog; readonly server: BindingServer }>;

  /** Creates a missing store. */
  constructor(context: GuestContext) {
    this.#opening = this.#open(context);
  }

  /** Serves a call. No response can be lost, so it needs neither retries nor an identity. */
  async call<Q extends object, A extends object>(method: Rpc<Q, A>, request: Q): Promise<A> {
    const call = [method.number, 0, encodeToBytes(method.request, request)] as const;
    const serving = this.#opening.then(({ server }) => server.serve(0n, [call]), bindingErrorOf);
    const [result] = [await readResults(serving)].flat();
    if (result instanceof Uint8Array) return decode(method.response, result);
    throw errorFromStatus(result.code, result.message);
  }

  /** Fails the calls in progress before their next statement. */
  async close(): Promise<void> {
    this.isClosed = true;
    try {
      const { log } = await this.#opening;
      await log.close();
    } catch {
      // A call has reported any failure to open, and a guest has nothing to save.
    }
  }

  async #open(context: GuestContext) {
    const { state: { storage }, options, name, newClusterId, isStoreOpen = false } = context;
    const isCreating = whileMissing(storage, name);
    const isNew = isCreating();
    // Changed pages stay in the cache, which must not be small.
    const policy = { ...pagingPolicyOf(storage, options), cacheBytes: undefined, converts: false };
    const database = new SqlDatabase(guestDriver(storage, this, isCreating), name, policy);
    // Every checkpoint and snapshot begins by storing an object.
    const putObject = database.putObject.bind(database);
    const refuse = () => Promise.reject(new DatabaseRejectedError("a guest saves no checkpoint"));
    database.putObject = (...object) => isCreating() ? putObject(...object) : refuse();
    const { log, services } = await openInstance(context, {
      database,
      // Its timeouts are lazy, and so never fire.
      clock: new HibernatingClock(WITHOUT_DELAYS),
      newClusterId,
      // The section would last until a whole backlog had expired.
      expiresOnDemand: true,
      hasRoot: isStoreOpen,
      // The open store reports any lasting problem, and a caller gets that of its own call.
      // A read that outlasts the section is rejected, which is no fault.
      isReported: (event) =>
        event.type === "internalError" &&
        !(this.isClosed && event.error instanceof DatabaseRejectedError),
    });
    await context.onOpened?.(log, isNew);
    return { log, server: new BindingServer(log, services) };
  }
}
