/**
 * The deprecated form of `connectObject`, whose function may choose another object in each request.
 * Programs for releases before 0.8 need it.
 *
 * If the function returns a second object within one request, there are two possible causes.
 * Another request may have changed a shared variable, and the first object is still the right one.
 * Or the caller has entered another `AsyncLocalStorage` context, and the first object is another
 * tenant's. Calling the function again in the context of its first choice tells the two apart.
 */
import { messageOf } from "../../../base/error_message.ts";
import type { ClientStream } from "../../../client/transport/transport.ts";
import { warnOnce } from "../../../platform/warnings.ts";
import { misuseError, type ObjectStub, requireStub } from "./object_stub.ts";
import { RequestTransport, type Route } from "./request_transport.ts";

const FIX = "create a client for each object with connectObject(namespace, name)";
const KEEPS_FIRST = `The request keeps its first object; ${FIX}`;
/** For how many recent Worker requests the client remembers the Durable Object chosen first. */
const REQUESTS_MAX = 32;
/** A function that returns one object this often in a row does not choose at random. */
const DRAWS_MIN = 32;
/**
 * The client calls the user's function repeatedly to learn which objects it returns. After this
 * many calls, it may stop if an object has repeated.
 */
const SAMPLE_DRAWS = 64;
/**
 * If the user's function returns this many of the same objects in two async contexts, it is assumed
 * to choose at random and not by tenant.
 */
const POOL_MIN = 8;
/** A function that returns this many new objects in a row is assumed never to repeat one. */
const DRAWS_MAX = 1_024;

/**
 * Creates the transport of `connectObject(choose)`. Before each call, it checks whether `choose`
 * still returns the Durable Object that the Worker request used first.
 */
export function transportOfFunction(source: () => ObjectStub): RequestTransport {
  const choose = warnOfSecondObject(source);
  /** The route to the first Durable Object of each recent Worker request, newest first. */
  const requests: { readonly route: Route; isCurrent(): boolean }[] = [];
  return new RequestTransport(choose, (route, isCurrent) => {
    // `isCurrent` is slow for other Worker requests, so it runs only for routes to a different
    // object.
    const known = requests.find((it) => it.route.objectId !== route.objectId && it.isCurrent());
    if (known !== undefined) return known.route;
    requests.unshift({ route: checkedRoute(route, choose), isCurrent });
    requests.splice(REQUESTS_MAX);
    return requests[0].route;
  });
}

function checkedRoute(route: Route, choose: () => ObjectStub): Route {
  const choice = new FirstChoice(choose, route.objectId);
  return {
    objectId: route.objectId,
    call: (...args) => choice.check()?.then(() => route.call(...args)) ?? route.call(...args),
    open(method, request) {
      const [checked, open] = [choice.check(), () => route.open(method, request)];
      return checked ? streamAfter(checked, open) : open();
    },
    endWaits: route.endWaits,
    fence: route.fence,
    close: () => choice.idle().then(route.close),
    scopes: () => choice.otherScopes() ?? route.scopes(),
  };
}

/** Wraps a client's function, to warn as soon as it has returned two objects. */
function warnOfSecondObject(choose: () => ObjectStub): () => ObjectStub {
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
class FirstChoice {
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

  /**
   * In the context of the first choice: whether a caller that gets these objects may use the first.
   */
  #mayKeepFirst(wanted: ReadonlySet<string | null>): boolean {
    // A function that never repeats itself, as with `newUniqueId`, means no object in particular.
    const isRandom = wanted.has(this.#objectId) || wanted.size === DRAWS_MAX;
    const followsVariable = () => [...this.#choices()].every((id) => id !== null && wanted.has(id));
    if (!isRandom && !this.#sharesPool(wanted) && !followsVariable()) return false;
    warnOnce(`The function of connectObject returned two objects in one request. ${KEEPS_FIRST}`);
    return true;
  }

  /**
   * Whether the user's function returns at least `POOL_MIN` of `wanted` in this async context too.
   */
  #sharesPool(wanted: ReadonlySet<string | null>): boolean {
    if (wanted.size < POOL_MIN) return false;
    const shared = new Set<string>();
    for (let draw = 0; draw < DRAWS_MAX && shared.size < POOL_MIN; draw++) {
      const id = this.#chosenId();
      if (id !== null && wanted.has(id)) shared.add(id);
    }
    return shared.size === POOL_MIN;
  }

  /** The objects that the function returns in the current context, up to the request's first. */
  #choices(): Set<string | null> {
    const ids = new Set<string | null>();
    for (let draw = 1; draw <= DRAWS_MAX && !ids.has(this.#objectId); draw++) {
      ids.add(this.#chosenId());
      if (draw === DRAWS_MIN && ids.size === 1) break;
      if (draw >= SAMPLE_DRAWS && ids.size >= POOL_MIN && ids.size < draw) break;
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
function streamAfter<A, Q>(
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
 * Like `AsyncLocalStorage.snapshot`, which a Worker can import only with a compatibility flag. A
 * promise's continuation runs in the context in which it was registered. The functions run in
 * order, and must not throw.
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
