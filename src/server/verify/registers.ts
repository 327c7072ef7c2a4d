/** The register workload: clients read, write, delete and compare-and-swap a few keys. */
import { compare, type KeyValue, type KvorumClient, op } from "../../client/mod.ts";
import { pause } from "../../platform/wait.ts";
import { type Context, type Participant, tolerate } from "./context.ts";
import { versionOf } from "./history.ts";
import { type Request, type Response, written } from "./operations.ts";

const PREFIX = "register/";
/** Few, so that clients often race for one. */
export const REGISTERS: readonly string[] = ["a", "b", "c", "d"].map((name) => PREFIX + name);
/**
 * A client sends this many requests in a row, so that some follow another client's response at
 * once.
 */
export const REQUESTS_PER_TURN = 3;

type RegisterRequest = Exclude<Request, { kind: "increment" }>;

/** Sends random requests. All clients of a run share one. */
export class Registers {
  readonly #context: Context;
  /** The last known revision of each key, which the next swap expects. */
  readonly #modRevisions = new Map<string, number>();
  #valueCount = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Takes one turn every `turnMs` until the signal aborts. */
  async run(
    participant: Participant,
    turnMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, log } = this.#context;
    while (!signal.aborted) {
      const turn = Math.floor(log.elapsedMs / turnMs);
      for (let i = 0; i < REQUESTS_PER_TURN && !signal.aborted; i++) {
        await this.#perform(participant, this.#randomRequest());
      }
      // Why: all clients begin their turns at the same time, so that their requests race.
      const nextTurnMs = Math.ceil((turn + 1) * turnMs) + 1;
      await pause(clock, Math.max(1, nextTurnMs - log.elapsedMs), signal);
    }
  }

  /**
   * Overwrites every register, which exposes an event that a watch missed at the very end.
   * @returns the revision, or null if the call failed
   */
  async overwriteAll(participant: Participant): Promise<number | null> {
    const request = { kind: "put", keys: REGISTERS, value: this.#newValue() } as const;
    return (await this.#perform(participant, request))?.revision ?? null;
  }

  #randomRequest(): RegisterRequest {
    const { prng } = this.#context;
    const index = prng.between(0, REGISTERS.length);
    const [key, nextKey] = [REGISTERS[index], REGISTERS[(index + 1) % REGISTERS.length]];
    const percentile = prng.between(0, 100);
    if (percentile < 20) return { kind: "read", keys: [key] };
    if (percentile < 35) return { kind: "read", keys: REGISTERS };
    if (percentile < 45) return { kind: "delete", keys: [key] };
    const value = this.#newValue();
    if (percentile < 65) return { kind: "put", keys: [key], value };
    const ifRevision = this.#modRevisions.get(key) ?? 0;
    return { kind: "swap", keys: [key, nextKey], value, ifRevision };
  }

  async #perform(
    { name, client }: Participant,
    request: RegisterRequest,
  ): Promise<Response | null> {
    try {
      const response = await this.#context.log.record(name, request, () => send(client, request));
      this.#learn(request, response);
      this.#context.onProgress(response.hasWritten ? "writes" : "reads");
      return response;
    } catch (error) {
      tolerate(this.#context, error);
      return null;
    }
  }

  #learn({ kind, keys }: Request, { revision, hasWritten, found }: Response): void {
    for (const [key, state] of found) this.#modRevisions.set(key, state?.modRevision ?? 0);
    if (!hasWritten) return;
    for (const key of keys) this.#modRevisions.set(key, kind === "delete" ? 0 : revision);
  }

  #newValue(): string {
    return `v${++this.#valueCount}`;
  }
}

async function send(client: KvorumClient, request: RegisterRequest): Promise<Response> {
  const { keys } = request;
  const [key] = keys;
  const found = (asked: readonly string[], kvs: readonly (KeyValue | null)[]) =>
    asked.map((name) => {
      const kv = kvs.find((it) => it?.name === name);
      return [name, kv ? versionOf(kv) : null] as const;
    });
  switch (request.kind) {
    case "read": {
      const { revision, kvs } = await client.range(keys.length === 1 ? key : { prefix: PREFIX });
      return { revision, hasWritten: false, found: found(keys, kvs) };
    }
    case "delete": {
      const { revision, deleted, previous } = await client.delete(key, { previous: true });
      return { revision, hasWritten: deleted > 0, found: found(keys, previous) };
    }
    case "put":
      if (keys.length === 1) return written(await client.put(key, request.value));
      return written(
        await client.txn().do(...keys.map((it) => op.put(it, request.value))).commit(),
      );
    case "swap": {
      const { revision, succeeded, results: [before] } = await client.txn()
        .when(compare.modRevision(key, "==", request.ifRevision))
        .do(op.get(key), ...keys.map((it) => op.put(it, request.value)))
        .otherwise(op.get(key))
        .commit();
      return { revision, hasWritten: succeeded, found: found([key], [before]) };
    }
  }
}
