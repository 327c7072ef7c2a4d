import { assert } from "../../base/assert.ts";
import type { KvorumClient } from "../../client/client.ts";
import type { Channel } from "../../net/channel/channel.ts";
import { PortChannel } from "../../net/channel/port_channel.ts";
import * as ChannelCode from "../../proto/multiplex/channel_code.ts";
import type { TabElection } from "./tab_election.ts";

const USER_CHANGED = "the user has changed";

/**
 * One user's use of a tab's client: its connection to the user's worker, and the views, locks and
 * writes that go through it. A change of permissions replaces the election, but not the scope.
 */
export class UserScope {
  #joined: { readonly election: TabElection; readonly onLeft: () => void } | null = null;
  /** The client's current connection, and the worker at its other end. */
  #link: Channel | null = null;
  #holder = "";

  /** Whether this tab runs the user's worker. */
  get isHolder(): boolean {
    return this.#joined?.election.isHolder ?? false;
  }

  /** Whether the client's connections go to the worker of `election`. */
  isIn(election: TabElection): boolean {
    return this.#joined?.election === election;
  }

  /** Sends the client's connections to an election's worker. Resolves at `leave`. */
  join(election: TabElection): Promise<void> {
    assert(this.#joined === null, "A scope must take part in one election at a time");
    return new Promise((onLeft) => this.#joined = { election, onLeft });
  }

  /** Disconnects the client from the election's worker. Its calls wait for the next one. */
  leave(reason: string): void {
    if (this.#joined === null) return;
    this.#joined.onLeft();
    this.#joined = null;
    this.#holder = "";
    this.#disconnect(reason);
  }

  /** Reconnects the client if the worker has changed, because an ended worker closes nothing. */
  follow(holder: string, reason: string): void {
    if (holder !== this.#holder) this.#disconnect(reason || "the worker has moved to another tab");
    this.#holder = holder;
  }

  /** Opens the client's next connection. */
  dial(): Channel {
    // Without an election the port has no peer. The first status from a worker closes it.
    const port = this.#joined?.election.connect() ?? new MessageChannel().port1;
    return this.#link = new PortChannel(port, false);
  }

  /** Fails the writes that were sent, empties the views, and gives up the locks. */
  end(client: KvorumClient): Promise<unknown> {
    assert(this.#joined === null, "A scope must leave its election before it ends");
    this.#disconnect(USER_CHANGED);
    client.status.userChanged();
    return Promise.all(client.shutdown.releaseAll(USER_CHANGED));
  }

  #disconnect(reason: string): void {
    this.#link?.close(ChannelCode.Unavailable, reason);
  }
}
