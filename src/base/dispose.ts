/**
 * Defines `Symbol.dispose` and `Symbol.asyncDispose` where the runtime lacks them, as WebKit does.
 * Entry points import this first: without it, a `[Symbol.asyncDispose]` method is named
 * "undefined".
 *
 * Why registered symbols: esbuild and Babel fall back to the same ones when they compile `using`.
 */
const symbols = Symbol as { dispose?: symbol; asyncDispose?: symbol };
symbols.dispose ??= Symbol.for("Symbol.dispose");
symbols.asyncDispose ??= Symbol.for("Symbol.asyncDispose");
