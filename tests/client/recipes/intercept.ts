// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
/** Lets a test observe, delay or fail a client's calls. */

/** Passes each call to `onCall(method, request, send)`. Returns a function that undoes this. */
export function intercept({ transport }, onCall) {
  const { call } = transport;
  transport.call = async (method, request, ...rest) =>
    await onCall(method, request, () => call.call(transport, method, request, ...rest));
  return () => void (transport.call = call);
}

/** Whether a request puts a key with this prefix, at any depth. */
export const puts = (request, prefix) => hasOperation(request, "requestPut", prefix);
/** Whether a request deletes a key with this prefix, at any depth. */
export const deletes = (request, prefix) => hasOperation(request, "requestDeleteRange", prefix);

function hasOperation(request, kind, prefix) {
  const { requestTxn, success = [], failure = [] } = request;
  if (request[kind]) return new TextDecoder().decode(request[kind].key).startsWith(prefix);
  const parts = requestTxn ? [requestTxn] : [...success, ...failure];
  return parts.some((part) => hasOperation(part, kind, prefix));
}

/** How many keys the ranges of a response hold, at any depth. */
export function keysIn(response) {
  const parts = response?.results ?? [];
  return parts.reduce((count, part) => count + keysIn(part), response?.kvs?.length ?? 0);
}
