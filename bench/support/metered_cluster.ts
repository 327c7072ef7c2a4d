/** Durable members, and clients whose requests and bytes are counted. */
import type * as kvorum from "../../mod.ts";
import { LocalCluster } from "../../tests/support/local_cluster.ts";
import { cpuMs, type Meter } from "./cost.ts";
import { importInstalled } from "./installed_library.ts";

const { connect } = await importInstalled<typeof kvorum>("@kvorum/kvorum");

/** The payload of all WebSocket messages of this process, in both directions. */
let socketBytes = 0;
globalThis.WebSocket = class extends WebSocket {
  constructor(...args: ConstructorParameters<typeof WebSocket>) {
    super(...args);
    this.addEventListener("message", ({ data }) => socketBytes += data.byteLength ?? data.length);
  }

  override send(data: unknown): void {
    socketBytes += (data as Uint8Array).length;
    super.send(data as string);
  }
};

/** A cluster whose clients connect to its members in turn. */
export class MeteredCluster implements AsyncDisposable {
  readonly #cluster: LocalCluster;
  readonly #clients: kvorum.KvorumClient[] = [];
  #requests = 0;

  constructor(members: number, flags: readonly string[] = []) {
    this.#cluster = new LocalCluster(members, ["--storage", "file", ...flags]);
  }

  async start(): Promise<this> {
    await this.#cluster.start();
    await this.#cluster.leader();
    return this;
  }

  /** The calls and streams that all clients have started. */
  get requestCount(): number {
    return this.#requests;
  }

  readonly meter: Meter = () => ({
    serverMs: this.#cluster.members.reduce((sum, { pid }) => sum + cpuMs(pid), 0),
    requests: this.#requests,
    bytes: socketBytes,
  });

  async connect(): Promise<kvorum.KvorumClient> {
    const { members } = this.#cluster;
    const { clientUrl } = members[this.#clients.length % members.length];
    const client = connect(clientUrl, { deadlineMs: 60_000 });
    for (const name of ["call", "open"] as const) {
      const send = client.transport[name].bind(client.transport) as (...args: unknown[]) => never;
      client.transport[name] = (...args: unknown[]) => (this.#requests++, send(...args));
    }
    this.#clients.push(client);
    await client.get("connected");
    return client;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
    await this.#cluster[Symbol.asyncDispose]();
  }
}
