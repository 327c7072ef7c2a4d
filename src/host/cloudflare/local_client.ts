/** The clients that run inside a store's object. */
import { KvorumClient } from "../../client/client.ts";
import { connect } from "../../client/connect.ts";
import { errorFromStatus, KvorumError } from "../../client/errors.ts";
import type { ClientTransport } from "../../client/transport/transport.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { PLATFORM_PRNG } from "../../platform/prng.ts";
import { decode, encodeToBytes } from "../../proto/codec.ts";
import { reportsCondition } from "../../proto/conditions.ts";
import { KV } from "../../proto/kv.ts";
import { MAINTENANCE } from "../../proto/maintenance.ts";
import type { Rpc } from "../../proto/rpc.ts";
import { type BindingError, bindingErrorOf } from "./binding_protocol.ts";
import { BindingTransport } from "./client/binding_transport.ts";
import { readResults } from "./client/object_link.ts";
import type { CriticalSections } from "./store/critical_sections.ts";
import { GuestStore } from "./store/guest_store.ts";
import { ObjectStore } from "./store/object_store.ts";

/** Creates a client with full access to the store that `open` returns. */
export function directClient(open: () => Promise<ObjectStore | BindingError>): KvorumClient {
  const link = {
    // A channel in memory cannot break silently, and a timer would prevent hibernation.
    silenceTimeoutMs: Infinity,
    async call(...args: Parameters<ObjectStore["call"]>) {
      const store = await open();
      return store instanceof ObjectStore ? await readResults(store.call(...args)) : store;
    },
    async dial() {
      const store = await open();
      if (store instanceof ObjectStore) return store.dial();
      throw errorFromStatus(store.code, store.message);
    },
  };
  return connect([], { transport: new BindingTransport(link, PLATFORM_CLOCK, PLATFORM_PRNG) });
}

/**
 * Wraps a client for a subclass. A call inside a critical section goes to that section's guest, and
 * `close` has no effect, so that one user's `await using` cannot cancel the calls of the others.
 */
export function subclassClient(direct: KvorumClient, sections: CriticalSections): KvorumClient {
  const { transport: inner, status } = direct;
  const transport: ClientTransport = {
    status,
    reachesOwner: true,
    async call(method, request, toResult, options) {
      while (sections.isOpen) {
        options.signal?.throwIfAborted();
        const guest = sections.guest();
        if (guest instanceof GuestStore) return toResult(await callGuest(guest, method, request));
        await guest;
      }
      return await inner.call(method, request, toResult, options);
    },
    open(method, request) {
      if (!sections.isOpen) return inner.open(method, request);
      return { next: () => Promise.reject(refusalOf(method)), send() {}, cancel() {} };
    },
    close: () => Promise.resolve(),
  };
  status.scopes = () => sections.scopes;
  return new KvorumClient(transport, direct);
}

/** No response can be lost, so the call needs neither retries nor an identity. */
async function callGuest<Q extends object, A extends object>(
  guest: GuestStore,
  method: Rpc<Q, A>,
  request: Q,
): Promise<A> {
  const needsCheckpoint = [KV.Compact.name, MAINTENANCE.Defragment.name].includes(method.name);
  if (method.waits || needsCheckpoint) throw refusalOf(method);
  const serving = guest.call([method.number, 0, encodeToBytes(method.request, request)]);
  const response = await readResults(serving.catch(bindingErrorOf));
  const result = Array.isArray(response) ? response[0] : response;
  if (result instanceof Uint8Array) return decode(method.response, result);
  // A guest cannot write pages, and takes that for full storage.
  const context = reportsCondition(result.message, "storage full")
    ? "Cannot write inside storage.transaction or blockConcurrencyWhile, where changed pages must " +
      "also fit into memory: "
    : "";
  throw errorFromStatus(result.code, context + result.message);
}

function refusalOf({ name }: Pick<Rpc, "name">): KvorumError {
  return new KvorumError(
    "FAILED_PRECONDITION",
    `Cannot call ${name} inside storage.transaction or blockConcurrencyWhile: it would wait for ` +
      "events that the platform holds back until they end",
  );
}
