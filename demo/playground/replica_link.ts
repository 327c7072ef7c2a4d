import { type Channel, portChannel } from "@kvorum/kvorum";
import { UNAVAILABLE } from "./member_process.ts";
import type { Playground } from "./playground.ts";

/** The connection between the page's read replica and the cluster, which the user can cut. */
export class ReplicaLink {
  readonly #playground: Playground;
  #channel: Channel | null = null;
  #isCut = false;
  #dialCount = 0;

  constructor(playground: Playground) {
    this.#playground = playground;
  }

  /**
   * The replica's endpoint. It dials the running members in turn, and none while the link is cut.
   */
  readonly dial = (): Channel => {
    const { running } = this.#playground;
    return this.#channel = this.#isCut || running.length === 0
      ? portChannel(new MessageChannel().port1)
      : this.#playground.openChannel(running[this.#dialCount++ % running.length]);
  };

  /** Cuts or restores the link. Either makes the replica dial again. */
  setCut(isCut: boolean): void {
    this.#isCut = isCut;
    this.#channel?.close(UNAVAILABLE, "the link has changed");
  }
}
