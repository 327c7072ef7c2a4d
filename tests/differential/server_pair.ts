import { LocalCluster } from "../support/local_cluster.ts";
import { serveBackend } from "../backend/serverless/serve_backend.ts";
import { Comparison } from "./comparison.ts";
import { Subject } from "./subject.ts";

/** The cost of etcd's password hashes changes no response. */
const ETCD_FLAGS = ["--bcrypt-cost=4"];

/** A single-member Kvorum and a single-member etcd, each in its own process. */
export class ServerPair implements AsyncDisposable {
  readonly comparison: Comparison;
  /** The client URLs of Kvorum and etcd. */
  readonly clientUrls: readonly string[];
  readonly #resources: AsyncDisposableStack;

  private constructor(
    comparison: Comparison,
    clientUrls: readonly string[],
    resources: AsyncDisposableStack,
  ) {
    this.comparison = comparison;
    this.clientUrls = clientUrls;
    this.#resources = resources;
  }

  /**
   * @param flags Choose Kvorum's storage. With `--backend`, it runs as a serverless instance. A URL
   * names a Kvorum that already runs.
   */
  static async start(
    flags: readonly string[] | string = ["--storage", "memory"],
  ): Promise<ServerPair> {
    await using resources = new AsyncDisposableStack();
    const start = async () => {
      if (typeof flags === "string") return flags;
      if (flags.includes("--backend")) return resources.use(await serveBackend(flags)).clientUrl;
      const cluster = resources.use(new LocalCluster(1, flags));
      await cluster.start();
      return cluster.members[0].clientUrl;
    };
    const [etcd, clientUrl] = await Promise.all([LocalCluster.startEtcd(ETCD_FLAGS), start()]);
    resources.use(etcd);
    const clientUrls = [clientUrl, etcd.clientUrl];
    const ours = resources.use(new Subject("Kvorum", clientUrls[0]));
    const theirs = resources.use(new Subject("etcd", clientUrls[1]));
    return new ServerPair(new Comparison(ours, theirs), clientUrls, resources.move());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#resources.disposeAsync();
  }
}
