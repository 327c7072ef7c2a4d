import type { Prng } from "../../../src/base/prng.ts";
import type { KvorumClient } from "../../../src/client/client.ts";
import { Queue } from "../../../src/extras/jobs/queue.ts";
import { text } from "../model/kv_model.ts";
import type { CheckedCluster } from "../cluster/checked_cluster.ts";

const NAME = "jobs";
const WAIT = { deadlineMs: 6_000 };

/**
 * Enqueues and dequeues items. Each item is delivered once, oldest first, and the queue is only
 * reported empty when it was.
 */
export class QueueUser {
  readonly #cluster: CheckedCluster;
  readonly #prng: Prng;
  readonly #queue: Queue;
  /** Items dequeued by any client. */
  readonly #taken: Set<string>;

  constructor(cluster: CheckedCluster, prng: Prng, client: KvorumClient, taken: Set<string>) {
    this.#cluster = cluster;
    this.#prng = prng;
    this.#queue = new Queue(client, NAME);
    this.#taken = taken;
  }

  /** Enqueues or dequeues one item. */
  async act(): Promise<void> {
    const { oracle: { model }, verdict } = this.#cluster;
    if (this.#prng.chance(0.5)) return await this.#queue.enqueue("job", WAIT);
    const from = model.revision;
    const item = await this.#queue.tryDequeue(WAIT);
    if (item === null) return this.#mustHaveBeenEmpty(from);
    verdict.count("items taken from queues");
    const { name, modRevision } = item;
    if (this.#taken.has(name)) this.#report(`${name} is taken twice`);
    this.#taken.add(name);
    const at = this.#endOf(name, modRevision);
    if (at === null) return this.#report(`${name} is taken, and still there`);
    const older = this.#itemsAt(at - 1).find((other) => other.modRevision < modRevision);
    if (older !== undefined) this.#report(`${name} is taken before ${text(older.key)}`);
  }

  #itemsAt(revision: number) {
    return [...this.#cluster.oracle.model.stateAt(revision).values()]
      .filter(({ key }) => text(key).startsWith(`${NAME}/`));
  }

  /** The revision that deleted an item. */
  #endOf(name: string, since: number): number | null {
    const { model } = this.#cluster.oracle;
    for (let at = since + 1; at <= model.revision; at++) {
      if (model.changesAt(at).some(({ type, kv }) => type === 1 && text(kv.key) === name)) {
        return at;
      }
    }
    return null;
  }

  #mustHaveBeenEmpty(from: number): void {
    for (let at = from; at <= this.#cluster.oracle.model.revision; at++) {
      if (this.#itemsAt(at).length === 0) return;
    }
    this.#report("is wrongly reported as empty");
  }

  #report(what: string): void {
    this.#cluster.verdict.report("queues", what);
  }
}
