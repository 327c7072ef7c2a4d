/**
 * Keeps Node.js from warning of a leak at a target's eleventh listener. It sets the property that
 * `events.setMaxListeners` sets, because pages load this module too. Other runtimes have none.
 */
export function allowManyListeners(target: EventTarget): void {
  const limit = Object.getOwnPropertySymbols(target)
    .find(({ description }) => description === "events.maxEventTargetListeners");
  if (limit !== undefined) Reflect.set(target, limit, Infinity);
}
