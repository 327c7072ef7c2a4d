/**
 * The deprecated form of `connectObject`, whose function may choose another object in each request.
 *
 * If it returns a second object within one request, there are two possible causes. Another request may
 * have changed a shared variable, and the first object is still the right one. Or the caller has entered
 * another `AsyncLocalStorage` context, and the first object is another tenant's. Calling the function
 * again in the context of its first choice tells the two apart.
 */
import { messageOf } from "../../../base/error_message.ts";
import type { ClientStream } from "../../../client/transport/transport.ts";
import { warnOnce } from "../../../platform/warnings.ts";
import { misuseError, type ObjectStub, requireStub } from "./object_stub.ts";

const FIX = "create a client for each object with connectObject(namespace, name)";
const KEEPS_FIRST = `The request keeps its first object; ${FIX}`;
/** A function that returns one object this often in a row does not choose at random. */
const DRAWS_MIN = 32;
/** A random choice among 64 objects misses one of them this often in a row once in ten million times. */
const DRAWS_MAX = 1_024;

/** Wraps a client's function, to warn as soon as it has returned two objects. */
export function warnOfSecondObject(choose: () => ObjectStub): () => ObjectStub {
  let firstId: string | undefined;
  return () => {
    const stub = requireStub(choose());
    firstId ??= stub.id.toString();
    if (stub.id.toString() !== firstId) {
      warnOnce(
        `The function of connectObject returned two objects, so a call can reach the wrong one; ${FIX}`,
      );
    }
    return stub;
  };
}

/** The object that the function chose first in one request. */
export class FirstChoice {
  readonly #choose: () => ObjectStub;
  readonly #objectId: string;
  readonly #inFirstContext = captureContext();
  readonly #otherScopes = new Map<string, WeakMap<object, object>>();
  /** Resolves when the last check has ended. Null if none is in progress. */
  #checking: Promise<unknown> | null = null;

  /** Call it in the context in which `choose` has returned `objectId`. */
  constructor(choose: () => ObjectStub, objectId: string) {
    this.#choose = choose;
    this.#objectId = objectId;
  }

  /**
   * The scopes of a caller for which the function returns another object, or else null.
   * Safety: recipes batch the writes of one scope, and only the sender of a batch is checked.
   */
  otherScopes(): WeakMap<object, object> | null {
    const id = this.#chosenId() ?? this.#objectId;
    if (id === this.#objectId) return null;
    if (!this.#otherScopes.has(id)) this.#otherScopes.set(id, new WeakMap());
    return this.#otherScopes.get(id)!;
  }

  /**
   * Returns null if a call may go to the first object at once. Otherwise the call must wait for the
   * result, which rejects if the caller means another object. Calls keep their order.
   */
  check(): Promise<void> | null {
    const isSame = (this.#chosenId() ?? this.#objectId) === this.#objectId;
    if (isSame && this.#checking === null) return null;
    const wanted = isSame ? null : this.#choices();
    const checked = this.#inFirstContext(() => wanted === null || this.#mayKeepFirst(wanted)).then(
      (isAllowed) => {
        if (!isAllowed) {
          throw misuseError(
            `the function of connectObject returned two objects in one request; ${FIX}`,
          );
        }
      },
    );
    const end = () => {
      if (this.#checking === checking) this.#checking = null;
    };
    const checking: Promise<void> = this.#checking = checked.then(end, end);
    return checked;
  }

  /** Resolves when every call that waits for a check has been sent or refused. */
  async idle(): Promise<void> {
    await this.#checking;
  }

  /** In the context of the first choice: whether a caller that gets these objects may use the first. */
  #mayKeepFirst(wanted: ReadonlySet<string | null>): boolean {
    // A function that never repeats itself, as with `newUniqueId`, means no object in particular.
    const isRandom = wanted.has(this.#objectId) || wanted.size === DRAWS_MAX;
    const followsVariable = () => [...this.#choices()].every((id) => id !== null && wanted.has(id));
    if (!isRandom && !followsVariable()) return false;
    warnOnce(`The function of connectObject returned two objects in one request. ${KEEPS_FIRST}`);
    return true;
  }

  /** The objects that the function returns in the current context, up to the request's first. */
  #choices(): Set<string | null> {
    const ids = new Set<string | null>();
    for (let draw = 1; draw <= DRAWS_MAX && !ids.has(this.#objectId); draw++) {
      ids.add(this.#chosenId());
      if (draw === DRAWS_MIN && ids.size === 1) break;
    }
    return ids;
  }

  /** Returns null if the function fails, as it may in a callback that has lost its context. */
  #chosenId(): string | null {
    try {
      const { id } = this.#choose();
      // The platform takes a missing name for this text, where other code would throw.
      if ("name" in id && id.name === "undefined") throw new TypeError("the name is undefined");
      return id.toString();
    } catch (error) {
      warnOnce(`The function of connectObject failed: ${messageOf(error)}. ${KEEPS_FIRST}`);
      return null;
    }
  }
}

/** A stream that opens once a check has passed. */
export function streamAfter<A, Q>(
  checked: Promise<void>,
  open: () => ClientStream<A, Q>,
): ClientStream<A, Q> {
  const opening = checked.then(open).catch((error): ClientStream<A, Q> => ({
    next: () => Promise.reject(error),
    send() {},
    cancel() {},
  }));
  return {
    next: () => opening.then((stream) => stream.next()),
    send: (request) => void opening.then((stream) => stream.send(request)),
    cancel: () => void opening.then((stream) => stream.cancel()),
  };
}

/**
 * Like `AsyncLocalStorage.snapshot`, which a Worker can import only with a compatibility flag. A promise's
 * continuation runs in the context in which it was registered. The functions run in order, and must not throw.
 */
function captureContext(): <T>(run: () => T) => Promise<T> {
  const waiting: (() => void)[] = [];
  let wake: () => void;
  function runWaiting(): void {
    new Promise<void>((resolve) => wake = resolve).then(runWaiting);
    for (const run of waiting.splice(0)) run();
  }
  runWaiting();
  return (run) =>
    new Promise((resolve) => {
      waiting.push(() => resolve(run()));
      wake();
    });
}
