import type { Clock } from "../../../src/base/clock.ts";
import type { LogTip, SharedDatabase } from "../../../src/backend/serverless/database.ts";

/** What happens to one call between an instance and its database. */
export interface Fate {
  readonly requestMs: number;
  readonly responseMs: number;
  /** The request or the response is lost, and the caller gets an error. */
  readonly lost?: "request" | "response";
  /** The first response is lost, and the driver sends the request again after this long. */
  readonly resendMs?: number;
  /** The bandwidth, which the calls of one instance share. By default, size takes no time. */
  readonly bytesPerMs?: number;
}

/** The network between one instance and its database. */
export interface Network {
  /** Carries requests, also while the instance is paused or dead. */
  readonly wire: Clock;
  /** Delivers responses and notifications. */
  readonly instance: Clock;
  /** The fate of a call, or of a notification if the method is "subscribe". */
  fate(method: keyof SharedDatabase, argument: unknown): Fate;
}

/** The size of all byte arrays in an argument or a result. */
export function payloadBytes(value: unknown): number {
  if (value instanceof Uint8Array) return value.length;
  if (typeof value !== "object" || value === null) return 0;
  return Object.values(value).reduce((sum, part) => sum + payloadBytes(part), 0);
}

/** Puts a network in front of a database. */
export function behind(network: Network, database: SharedDatabase): SharedDatabase {
  const sleep = (clock: Clock, ms: number) =>
    new Promise<void>((resolve) => clock.after(ms, resolve));
  let linkFreeAtMs = -Infinity;
  const transferMs = (payload: unknown, bytesPerMs = Infinity) => {
    const byteLength = bytesPerMs === Infinity ? 0 : payloadBytes(payload);
    if (byteLength === 0) return 0;
    const nowMs = network.wire.nowMs();
    linkFreeAtMs = Math.max(linkFreeAtMs, nowMs) + byteLength / bytesPerMs;
    return linkFreeAtMs - nowMs;
  };
  const subscribe = (onTip: (tip: LogTip) => void, onEnd: (error: unknown) => void) =>
    database.subscribe((tip) => {
      const { lost, responseMs } = network.fate("subscribe", tip);
      if (lost === undefined) network.instance.after(responseMs, () => onTip(tip));
    }, onEnd);
  return new Proxy(database, {
    // The instances of a test share the database, so none may install its `onWarning`.
    set: () => true,
    get(_target, method: keyof SharedDatabase) {
      if (method === "subscribe") return subscribe;
      if (method === "close") return () => database.close();
      if (typeof database[method] !== "function") return database[method];
      return async (...args: unknown[]) => {
        const call = () => Reflect.apply(database[method] as () => unknown, database, args);
        const { requestMs, responseMs, lost, resendMs, bytesPerMs } = network.fate(method, args[0]);
        await sleep(network.wire, requestMs + transferMs(args, bytesPerMs));
        let result = lost === "request" ? null : await call();
        if (resendMs !== undefined) result = await sleep(network.wire, resendMs).then(call);
        await sleep(network.instance, responseMs + transferMs(result, bytesPerMs));
        if (lost !== undefined) throw new Error(`the ${lost} was lost`);
        return result;
      };
    },
  });
}
