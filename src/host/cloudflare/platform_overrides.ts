/** Every method of the platform that an object replaces, with the reason for each. */
import type { FetchHandler } from "../../api/serving_stack.ts";
import type { ObjectTasks } from "./alarm/object_tasks.ts";
import { TICKET_HEADER, TICKET_URL } from "./binding_protocol.ts";
import type { AlarmStorage, ObjectState } from "./platform.ts";
import type { CriticalSections } from "./store/critical_sections.ts";

/** The methods that a subclass may override. */
interface AlarmHandlers {
  alarm(info?: { readonly retryCount: number }): Promise<void>;
  onAlarm(): void | Promise<void>;
}

/** Replaces the methods of `state` through which a subclass could break the store. */
export function overrideState(
  state: ObjectState,
  sections: CriticalSections,
  tasks: ObjectTasks,
  stopForDeletion: () => Promise<void>,
): void {
  const { storage } = state;
  const { subclassAlarm } = tasks;
  const deleteAll = storage.deleteAll.bind(storage);

  // Why: an object has one alarm, and the subclass's must not replace the store's.
  const alarmMethods: AlarmStorage = {
    getAlarm: () => isCalledByVitest() ? tasks.alarmForTest() : subclassAlarm.getAlarm(),
    setAlarm: (time) => subclassAlarm.setAlarm(time),
    deleteAlarm: () => isCalledByVitest() ? subclassAlarm.makeDue() : subclassAlarm.deleteAlarm(),
  };
  Object.assign(storage, alarmMethods);

  // Why: the open store cannot serve a call inside either of these.
  state.blockConcurrencyWhile = (work) => sections.block(work);
  storage.transaction = (work, options) =>
    sections.transact((txn, onRollback) => {
      // Why: the function continues after it, but its earlier operations must not.
      const rollback = txn.rollback.bind(txn);
      txn.rollback = () => {
        onRollback();
        rollback();
      };
      return work(Object.assign(txn, alarmMethods));
    }, options);

  // Why: the open store would write into the tables of its successor.
  storage.deleteAll = async (options) => {
    // The platform refuses it in a transaction.
    const stopping = sections.transaction === null ? stopForDeletion() : null;
    await Promise.all([deleteAll(options), stopping]);
  };
}

/**
 * Whether Vitest's `runDurableObjectAlarm` has called the caller. It reads and deletes the alarm with the
 * same methods as a subclass does, and then calls `alarm`. Only the stack tells the two apart.
 */
function isCalledByVitest(): boolean {
  if (!("__vitest_worker__" in globalThis)) return false;
  const [_message, _this, _caller, frame = ""] = String(new Error().stack).split("\n");
  return /\brunAlarm\b.*\btest-internal\b/.test(frame);
}

/** Sends the client's WebSocket past a `fetch` that a subclass defines or assigns, which may reject it. */
export function wrapFetchOverride(object: object, serve: FetchHandler): void {
  const wrap = (override: FetchHandler): FetchHandler => (request, ...rest) =>
    request.url === TICKET_URL && request.headers.has(TICKET_HEADER)
      ? serve(request)
      : override.call(object, request, ...rest);
  const inherited = () => Reflect.get(Object.getPrototypeOf(object), "fetch", object);
  let handler = wrap((...args) => inherited().apply(object, args));
  const set = (override: FetchHandler) => handler = wrap(override);
  Object.defineProperty(object, "fetch", { get: () => handler, set, configurable: true });
}

/**
 * Makes an override of `alarm` behave as in any other Durable Object: it is called for each of the
 * subclass's alarms, which reads as unset from then on.
 *
 * @param ring The base class's `alarm`, for an override that does not call it.
 */
export function wrapAlarmOverride(
  object: AlarmHandlers,
  tasks: ObjectTasks,
  ring: AlarmHandlers["alarm"],
): void {
  const override = object.alarm.bind(object);
  const { subclassAlarm } = tasks;
  subclassAlarm.needsOwnInvocation = true;
  object.alarm = async (info) => {
    const { ringCount } = tasks;
    subclassAlarm.beginInvocation();
    const restore = subclassAlarm.isOwed ? limitToOneCall(object, tasks) : () => {};
    try {
      await override(info);
      if (tasks.ringCount === ringCount) await ring(info);
    } finally {
      restore();
      subclassAlarm.endInvocation();
    }
  };
}

/** An override may call `onAlarm` itself, and that must not run it twice. @returns what undoes this */
function limitToOneCall(object: AlarmHandlers, { subclassAlarm }: ObjectTasks): () => void {
  const { onAlarm } = object;
  const isOwnProperty = Object.hasOwn(object, "onAlarm");
  object.onAlarm = () => {
    if (subclassAlarm.isRunning) return onAlarm.call(object);
    if (subclassAlarm.isOwed) return subclassAlarm.ring();
  };
  return () => {
    if (isOwnProperty) object.onAlarm = onAlarm;
    else Reflect.deleteProperty(object, "onAlarm");
  };
}
