import { assert } from "@std/assert";
import * as kvorum from "../../../src/entries/client.ts";
import type { Channel } from "../../../src/net/channel/channel.ts";
import * as ChannelCode from "../../../src/proto/multiplex/channel_code.ts";
import { Deployment, type Instance, NEAR } from "./deployment.ts";
import type { Network } from "./network.ts";
import { TimelineDatabase } from "./timeline_database.ts";

/** One address, behind which the instance can be replaced. */
export class Served extends Deployment {
  override readonly database = new TimelineDatabase(() => this.clock.wallMs());
  readonly stack = new AsyncDisposableStack();
  readonly settings = { clock: this.clock, prng: this.world.prng.fork("clients") };
  readonly #channels: Channel[] = [];
  server!: Instance;
  isCutOff = false;
  onCall: (method: string) => void = () => {};

  readonly dial = (): Channel => {
    const channel = this.server.stack.sockets.connect();
    this.#channels.push(channel);
    return channel;
  };

  connect(dial: () => Channel = this.dial): kvorum.KvorumClient {
    return this.stack.use(kvorum.connect(dial, this.settings));
  }

  /** Breaks all connections, so that the clients reconnect to `next`. */
  moveTo(next: Instance): void {
    this.server = next;
    for (const channel of this.#channels.splice(0)) {
      channel.close(ChannelCode.Unavailable, "moved");
    }
  }

  /** Loses the write of "lost". A new instance passes its revision, and then serves the clients. */
  async loseWrite(): Promise<void> {
    const promote = this.database.detachStandby();
    await this.server.put("lost", "1");
    await this.sleep(1_000);
    promote();
    const next = await this.start();
    for (const key of ["new 1", "new 2"]) await next.put(key, "1");
    this.moveTo(next);
    await this.sleep(5_000);
  }

  /** Moves the clients to an instance whose link to the database can be cut. */
  async useWeakLink(): Promise<void> {
    const fate: Network["fate"] = (method) => {
      this.onCall(method);
      return this.isCutOff ? { ...NEAR, lost: "request" } : NEAR;
    };
    this.moveTo(await this.start({ fate }));
  }

  /** Writes through another instance, and trims those entries from the log. */
  async writeAndTrim(name: string): Promise<void> {
    const writer = await this.start({ snapshotBytes: 1 });
    for (let i = 0; i < 10; i++) await writer.put(`${name} ${i}`, "1");
    await writer.log.disk.defragment();
    await writer.log.close();
  }

  /** Restores the link, and waits until the instance has skipped to a snapshot. */
  async skipToSnapshot(): Promise<void> {
    this.isCutOff = false;
    await this.sleep(60_000);
    assert(this.server.events.some(({ type }) => type === "snapshotLoaded"));
  }

  /** Promotes a standby that has every write, and lets the instance notice. */
  async switchOver(): Promise<void> {
    this.database.detachStandby()();
    await this.server.get("any");
  }
}
