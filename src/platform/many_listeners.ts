/** The globals of Node.js that this module uses. */
interface Globals {
  readonly navigator?: { readonly userAgent?: string };
  readonly process?: {
    getBuiltinModule?(name: string): { setMaxListeners(count: number, target: EventTarget): void };
  };
}

/** Keeps Node.js from warning of a leak at a target's eleventh listener. */
export function allowManyListeners(target: EventTarget): void {
  const globals = globalThis as Globals;
  if (!globals.navigator?.userAgent?.startsWith("Node.js")) return;
  try {
    globals.process?.getBuiltinModule?.("node:events").setMaxListeners(0, target);
  } catch (error) {
    // A simulated DOM replaces `EventTarget` with a class that has no limit.
    if (Object(error).code !== "ERR_INVALID_ARG_TYPE") throw error;
  }
}
