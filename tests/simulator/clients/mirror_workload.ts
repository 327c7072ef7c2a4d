import type { KvorumClient } from "../../../src/client/client.ts";
import { KvorumError } from "../../../src/client/errors.ts";
import type { KeyRange } from "../../../src/client/kv/key_range.ts";
import type { KeyValue } from "../../../src/client/kv/key_value.ts";
import { mirror } from "../../../src/client/watch/mirror.ts";
import { namespaced } from "../../../src/client/wrappers/namespace.ts";
import { streamRange } from "../../../src/client/kv/stream_range.ts";
import { op } from "../../../src/client/kv/txn.ts";
import { type Codec, typed } from "../../../src/client/wrappers/typed.ts";
import type { Prng } from "../../../src/base/prng.ts";
import { text } from "../model/kv_model.ts";
import type { CheckedCluster } from "../cluster/checked_cluster.ts";
import { Actor } from "./actor.ts";
import type { ClientWires } from "./client_wires.ts";

const WAIT = { deadlineMs: 6_000 };
/** Pause after a failure, long enough for any request in flight to time out. */
const QUIET_MS = 12_000;
const DECODER = new TextDecoder();
/** An asymmetric codec, so that confusing encoding with decoding is detected. */
const MARKED: Codec<string> = {
  encode: (value) => value.slice(1),
  decode: (bytes) => `=${DECODER.decode(bytes)}`,
};

/**
 * Mirrors keys into its own namespace. Whenever the mirror reports a revision, the copy must equal
 * the source at that revision.
 */
export class MirrorWorkload extends Actor {
  readonly #prng: Prng;
  readonly #space: string;
  readonly #source: KvorumClient;
  readonly #target: KvorumClient;

  constructor(cluster: CheckedCluster, wires: ClientWires, number: number) {
    super(cluster);
    this.#space = `copy${number}/`;
    this.#prng = cluster.world.prngFor(`copier ${number}`);
    this.#source = wires.connect(400 + number);
    this.#target = namespaced(wires.connect(500 + number), this.#space);
    this.live(this.#run());
  }

  async #run(): Promise<void> {
    while (!this.isStopped) {
      try {
        await this.#copy();
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
        this.cluster.checkError("copiers", error);
        await this.wait(QUIET_MS);
      }
    }
  }

  async #copy(): Promise<void> {
    const giveUp = new AbortController();
    const { signal } = giveUp;
    const options = { prefix: "k", destPrefix: "copied/", progressKey: "progress", signal };
    for await (const progress of mirror(this.#source, this.#target, options)) {
      const { revision } = progress;
      this.okCount++;
      this.cluster.verdict.count("revisions mirrored");
      const wanted = this.#keysAt(revision, "k");
      const { model } = this.cluster.oracle;
      const changed = model.changesAt(revision).filter(({ kv }) => text(kv.key).startsWith("k"));
      const puts = changed.filter(({ type }) => type === 0).length;
      const isCounted = puts === progress.puts && changed.length - puts === progress.deletes;
      if (progress.type === "change" && !isCounted) {
        this.cluster.verdict.report("mirror", `counts the changes of ${revision} wrongly`);
      }
      this.#compare(revision, this.#keysAt(model.revision, `${this.#space}copied/`), wanted);
      if (this.#prng.chance(0.2)) this.#compare(revision, await this.#read(), wanted);
      if (this.isStopped || this.#prng.chance(0.02)) return;
    }
    this.cluster.verdict.report("mirror", `${this.#space} ended without an error`);
  }

  /** Reads the copy through a randomly chosen API. */
  async #read(): Promise<string[]> {
    const range = { prefix: "copied/" };
    const kvs: [string, string][] = [];
    const way = this.#prng.between(0, 3);
    if (way === 0) {
      for (const kv of await this.#readBesideWriting(range)) kvs.push([kv.name, kv.text()]);
    } else if (way === 1) {
      for await (const kv of streamRange(this.#target, range, WAIT)) kvs.push([kv.name, kv.text()]);
    } else {
      const keys = typed(this.#target, MARKED);
      for (const { name, value } of await keys.range(range, WAIT)) {
        kvs.push([name, value.slice(1)]);
      }
    }
    return kvs.map(([name, value]) => `${name.slice(range.prefix.length)} ${value}`);
  }

  /** Checks that transaction results have the namespace prefix stripped, too. */
  async #readBesideWriting(range: KeyRange): Promise<readonly KeyValue[]> {
    const { succeeded, results } = await this.#target.txn()
      .do(op.range(range), op.put("note", "", { previous: true }), op.get("note"))
      .commit(WAIT);
    if (!succeeded) return [];
    const [{ kvs }, { previous }, note] = results;
    if (note?.name !== "note" || previous !== null && previous.name !== "note") {
      this.cluster.verdict.report("mirror", `${this.#space} gives a note as ${note?.name}`);
    }
    return kvs;
  }

  /** Sorted "name value" pairs, without the prefix. */
  #keysAt(revision: number, prefix: string): string[] {
    return [...this.cluster.oracle.model.stateAt(revision).values()]
      .filter(({ key }) => text(key).startsWith(prefix))
      .map(({ key, value }) => `${text(key).slice(prefix.length)} ${text(value)}`).sort();
  }

  #compare(revision: number, found: readonly string[], wanted: readonly string[]): void {
    if (found.join() === wanted.join()) return;
    this.cluster.verdict.report(
      "mirror",
      `${this.#space} has ${found} instead of ${wanted}, as of revision ${revision}`,
    );
  }
}
