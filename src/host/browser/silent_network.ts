import { pause } from "../../platform/wait.ts";
import { linkSignals } from "../../client/calls/signals.ts";
import { endpointUrl } from "../../client/transport/endpoints.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";

/**
 * Whether the network drops packets: no endpoint accepts or refuses a connection within
 * `timeoutMs`. Returns false once `signal` aborts.
 */
export async function isNetworkSilent(
  endpoints: readonly string[],
  timeoutMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  if (signal.aborted) return false;
  const sockets = endpoints.map((endpoint) => new WebSocket(endpointUrl(endpoint)));
  const responded = linkSignals(signal);
  for (const socket of sockets) socket.onopen = socket.onerror = () => responded.abort();
  await pause(PLATFORM_CLOCK, timeoutMs, responded.signal);
  const isSilent = !responded.signal.aborted;
  responded.release();
  for (const socket of sockets) socket.close();
  return isSilent;
}
