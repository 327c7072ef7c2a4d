/** Standard APIs that the server uses and that some supported versions of Node.js lack. */
import { Buffer } from "node:buffer";

/**
 * Defines the missing APIs, and leaves those of the runtime alone. The entry points call it first,
 * so other modules may use these APIs in functions but not in module-level constants.
 */
export function installStandardApis(): void {
  defineMissing(Uint8Array, { fromHex, fromBase64 });
  defineMissing(Uint8Array.prototype, { toHex, toBase64 });
  defineMissing(globalThis, {
    AsyncDisposableStack: DisposalStack,
    CloseEvent: SocketCloseEvent,
    ErrorEvent: SocketErrorEvent,
  });
}

function defineMissing(target: object, values: Readonly<Record<string, unknown>>): void {
  for (const [name, value] of Object.entries(values)) {
    if (name in target) continue;
    Object.defineProperty(target, name, { value, writable: true, configurable: true });
  }
}

interface Base64Options {
  readonly alphabet?: "base64" | "base64url";
  readonly omitPadding?: boolean;
}

function toHex(this: Uint8Array): string {
  return Buffer.from(this).toString("hex");
}

function toBase64(this: Uint8Array, { alphabet, omitPadding }: Base64Options = {}): string {
  const text = Buffer.from(this).toString("base64");
  const spelled = alphabet === "base64url" ? text.replaceAll("+", "-").replaceAll("/", "_") : text;
  return omitPadding ? spelled.replace(/=+$/, "") : spelled;
}

function fromHex(text: string): Uint8Array {
  if (text.length % 2 !== 0 || /[^0-9a-f]/i.test(text)) throw new SyntaxError("Invalid hex string");
  return new Uint8Array(Buffer.from(text, "hex"));
}

function fromBase64(text: string, { alphabet }: Base64Options = {}): Uint8Array {
  const compact = text.replace(/[\t\n\f\r ]/g, "");
  const digits = compact.length % 4 === 0 ? compact.replace(/={1,2}$/, "") : compact;
  const foreign = alphabet === "base64url" ? /[^\w-]/ : /[^A-Za-z0-9+/]/;
  if (digits.length % 4 === 1 || foreign.test(digits)) {
    throw new SyntaxError("Invalid base64 string");
  }
  return new Uint8Array(Buffer.from(digits, "base64"));
}

class SocketCloseEvent extends Event {
  readonly code: number;
  readonly reason: string;
  readonly wasClean: boolean;

  constructor(type: string, init: CloseEventInit = {}) {
    super(type, init);
    this.code = init.code ?? 0;
    this.reason = init.reason ?? "";
    this.wasClean = init.wasClean ?? false;
  }
}

class SocketErrorEvent extends Event {
  readonly message: string;
  readonly error: unknown;

  constructor(type: string, init: ErrorEventInit = {}) {
    super(type, init);
    this.message = init.message ?? "";
    this.error = init.error;
  }
}

/** `AsyncDisposableStack`. */
class DisposalStack {
  #disposers: (() => unknown)[] = [];
  #isDisposed = false;

  get disposed(): boolean {
    return this.#isDisposed;
  }

  use<T extends Partial<AsyncDisposable & Disposable> | null | undefined>(resource: T): T {
    if (resource === null || resource === undefined) return resource;
    const dispose = resource[Symbol.asyncDispose] ?? resource[Symbol.dispose];
    if (dispose === undefined) throw new TypeError("The resource is not disposable");
    this.defer(() => dispose.call(resource));
    return resource;
  }

  adopt<T>(value: T, dispose: (value: T) => unknown): T {
    this.defer(() => dispose(value));
    return value;
  }

  defer(dispose: () => unknown): void {
    if (this.#isDisposed) throw new ReferenceError("The stack is already disposed");
    this.#disposers.push(dispose);
  }

  move(): DisposalStack {
    const moved = new DisposalStack();
    moved.#disposers = this.#disposers.splice(0);
    this.#isDisposed = true;
    return moved;
  }

  /** Runs every disposer, last first, even if some fail. */
  async disposeAsync(): Promise<void> {
    this.#isDisposed = true;
    const errors: unknown[] = [];
    for (const dispose of this.#disposers.splice(0).reverse()) {
      try {
        await dispose();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length === 1) throw errors[0];
    if (errors.length > 1) throw new AggregateError(errors);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.disposeAsync();
  }
}
