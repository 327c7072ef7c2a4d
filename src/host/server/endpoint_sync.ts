/**
 * `--endpoints-auto-sync-interval`: keeps a read replica's endpoints in step with the membership.
 */
import type { Stoppable } from "../../base/clock.ts";
import { messageOf } from "../../base/error_message.ts";
import { MultiplexTransport } from "../../client/transport/multiplex_transport.ts";
import type { OpenTransport } from "../../client/transport/open_transport.ts";
import { CLUSTER, type Member } from "../../proto/cluster.ts";
import { isWildcard } from "../flags/listen_url.ts";

/**
 * Lists the members now and then every `intervalMs`, and lets the transport fail over to them.
 *
 * @param configured The endpoints of `--endpoints`, which always stay in use.
 * @param onFailure Receives the reason of a failed attempt. The previous list then stays in use.
 */
export function syncEndpoints(
  { transport, clock, deadlineMs }: OpenTransport,
  configured: readonly string[],
  intervalMs: number,
  onFailure: (reason: string) => void,
): Stoppable {
  const stopped = new AbortController();
  const { signal } = stopped;
  let timer: Stoppable | undefined;
  const sync = async (multiplex: MultiplexTransport) => {
    try {
      const members = await multiplex.call(
        CLUSTER.MemberList,
        { linearizable: false },
        (response) => response.members,
        { signal, deadlineMs },
      );
      multiplex.setDiscoveredEndpoints(usableUrls(members, configured));
    } catch (error) {
      if (!signal.aborted) onFailure(messageOf(error));
    }
    if (!signal.aborted) timer = clock.after(intervalMs, () => sync(multiplex));
  };
  if (transport instanceof MultiplexTransport) sync(transport);
  return {
    stop() {
      stopped.abort();
      timer?.stop();
    },
  };
}

/**
 * The client URLs of the voters that can be dialled. Safety: if any configured endpoint uses TLS,
 * plain URLs are left out, so that the password is never sent unencrypted.
 */
export function usableUrls(members: readonly Member[], configured: readonly string[]): string[] {
  const needsTls = configured.some((url) => /^(https|wss):/i.test(url));
  const form = needsTls ? /^https:\/\/[^/?#@]+\/?$/ : /^https?:\/\/[^/?#@]+\/?$/;
  return members.filter(({ isLearner }) => !isLearner)
    .flatMap(({ clientUrls }) => clientUrls)
    .filter((url) => form.test(url) && URL.canParse(url) && !isWildcard(url));
}
