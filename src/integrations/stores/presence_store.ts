import type { KvorumClient } from "../../client/client.ts";
import { Presence, type PresenceOptions } from "../../client/recipes/live/presence.ts";
import type { ServiceEndpoint } from "../../client/recipes/live/services.ts";
import { followView } from "./follow_view.ts";
import { type LiveStore, type SetState, TaskStore } from "./live_store.ts";
import { checkOptions } from "../../platform/options.ts";
import { toJson } from "../../client/json.ts";

/** A store that lists a group's participants, and publishes this participant's data. */
export interface PresenceStore<T> extends LiveStore<readonly ServiceEndpoint<T>[]> {
  /**
   * Replaces this participant's data, unless its JSON is unchanged. If the server rejects the
   * write, the store sets `error`.
   */
  readonly update: (data: T) => void;
}

/**
 * Returns a store that joins a group for as long as it has subscribers. Its value lists all
 * participants, this one included, with their data in `metadata`.
 *
 * @example List the users in a room
 * ```ts
 * import { presenceStore } from "@kvorum/kvorum/stores";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const room = presenceStore(cluster.client, "room/7", { name: "Ann" });
 * const changed = Promise.withResolvers<void>();
 * const unsubscribe = room.subscribe(changed.resolve);
 * await changed.promise;
 * console.log(room.getSnapshot().value.map(({ metadata }) => metadata.name));
 * unsubscribe();
 * ```
 */
export function presenceStore<T>(
  client: KvorumClient,
  group: string,
  data: T,
  options: Pick<PresenceOptions, "ttlSeconds"> = {},
): PresenceStore<T> {
  options = checkOptions(options, { ttlSeconds: "any" });
  const empty: readonly ServiceEndpoint<T>[] = [];
  let json = toJson(data ?? null);
  /** Sends the participant's current data. Null until the store has joined the group. */
  let publish: (() => void) | null = null;

  const store: LiveStore<typeof empty> = new TaskStore(client.clock, empty, (setState, signal) => {
    let viewState = store.getSnapshot();
    let refusal: Error | null = null;
    const set: SetState<typeof empty> = (next, notice) => {
      const isUnchanged = contentOf(next.value) === contentOf(viewState.value);
      viewState = { ...next, value: isUnchanged ? viewState.value : next.value };
      setState({ ...viewState, error: viewState.error ?? refusal }, notice);
    };
    const open = async () => {
      const joinedWith = json;
      const presence = await Presence.join<T>(client, group, JSON.parse(json), {
        ...options,
        signal,
      });
      refusal = null;
      publish = async () => {
        refusal = await presence.update(JSON.parse(json)).then(() => null, (error) => error);
        // During a sign-out, the view is loading, and its subscribers must not be called yet.
        if (!viewState.isLoading) set(viewState);
      };
      if (json !== joinedWith) publish();
      return presence;
    };
    return followView(client, { empty, open, set }, signal);
  }, () => publish = null);

  return {
    subscribe: store.subscribe,
    getSnapshot: store.getSnapshot,
    update(data) {
      const before = json;
      json = toJson(data ?? null);
      if (json !== before) publish?.();
    },
  };
}

function contentOf(participants: readonly ServiceEndpoint[]): string {
  return JSON.stringify(
    participants.map(({ key, lease, metadata }) => [key, `${lease}`, metadata]),
  );
}
