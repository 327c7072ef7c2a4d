import http2 from "node:http2";
import { Buffer } from "node:buffer";
import { create, encodeToBytes } from "../../src/proto/codec.ts";
import { PutRequest } from "../../src/proto/kv.ts";
import {
  LocalCluster,
  type Program,
  type ServerProcess,
} from "../../tests/support/local_cluster.ts";
import { sleep } from "../../tests/support/sleep.ts";
import { GrpcLoadConnection } from "./grpc_load.ts";
import { longestPause, type Pause } from "./loop_pause.ts";
import { peakMemoryBytes } from "./process_usage.ts";

const PROBE_INTERVAL_MS = 20;
const PROBE = encodeToBytes(PutRequest, create(PutRequest, { key: Uint8Array.of(1) }));
const CALL_TIMEOUT_MS = 300_000;

/** What an operation cost, on the member where it cost most. */
export interface Cost {
  readonly seconds: number;
  readonly peakBytes: number;
  /** Zero for a program without the event loop probe. */
  readonly pause: Pause;
  /** The slowest of the small puts that another client made meanwhile. */
  readonly slowestPutMs: number;
  readonly elections: number;
}

/**
 * A cluster of Kvorum or etcd on which single operations are measured. Requests go to its leader.
 */
export class Subject implements AsyncDisposable {
  readonly #cluster: LocalCluster;
  #leader: ServerProcess;

  private constructor(cluster: LocalCluster) {
    this.#cluster = cluster;
    this.#leader = cluster.members[0];
  }

  /** Starts a cluster and waits for its leader. */
  static async start(size: number, flags: readonly string[], program: Program): Promise<Subject> {
    const subject = new Subject(new LocalCluster(size, flags, program));
    await subject.#cluster.start();
    subject.#leader = await subject.#cluster.leader();
    return subject;
  }

  /** The leader's client URL. */
  get url(): string {
    return this.#leader.clientUrl;
  }

  /** Makes a call of the JSON API, and throws if it fails. */
  async json<T>(path: string, body: unknown): Promise<T> {
    const response = await this.#leader.call<T>(`/v3/${path}`, body, CALL_TIMEOUT_MS);
    if (response === null) throw new Error(`The call ${path} failed`);
    return response;
  }

  /** Opens a connection for small requests of one gRPC method, such as `KV/Put`. */
  connect(method: string): Promise<GrpcLoadConnection> {
    return GrpcLoadConnection.connect(new URL(this.url).host, `/etcdserverpb.${method}`);
  }

  /** Makes `count` gRPC calls, `clients` at a time, and throws if one fails. */
  async grpc(
    method: string,
    count: number,
    clients: number,
    messageOf: (index: number) => Uint8Array,
  ): Promise<void> {
    const connection = await this.connect(method);
    let next = 0;
    try {
      await Promise.all(Array.from({ length: clients }, async () => {
        while (next < count) {
          const status = await statusOf(connection, messageOf(next++));
          if (status !== 0) throw new Error(`The call ${method} failed with status ${status}`);
        }
      }));
    } finally {
      await connection.close();
    }
  }

  /** Runs `use` with a function that makes a put of any size, and returns its gRPC status. */
  async withLargePuts(
    use: (put: (request: PutRequest) => Promise<number>) => Promise<unknown>,
  ): Promise<void> {
    const session = http2.connect(this.url, { maxSessionMemory: 1_000 });
    const put = (request: PutRequest) =>
      new Promise<number>((resolve, reject) => {
        const message = encodeToBytes(PutRequest, request);
        const prefix = Buffer.alloc(5);
        prefix.writeUInt32BE(message.length, 1);
        const stream = session.request({
          ":method": "POST",
          ":path": "/etcdserverpb.KV/Put",
          "content-type": "application/grpc",
          te: "trailers",
        });
        const onHeaders = ({ "grpc-status": status }: http2.IncomingHttpHeaders) => {
          if (status !== undefined) resolve(Number(status));
        };
        stream.on("response", onHeaders).on("trailers", onHeaders).on("error", reject).resume();
        stream.end(Buffer.concat([prefix, message]));
      });
    try {
      await use(put);
    } finally {
      session.destroy();
    }
  }

  /** Measures an operation, and what the members do for `settleMs` after it. */
  async measure(operation: () => Promise<unknown>, settleMs = 500): Promise<Cost> {
    const { members } = this.#cluster;
    // Resets the peak resident size. Ref: proc_pid_clear_refs(5).
    for (const { pid } of members) Deno.writeTextFileSync(`/proc/${pid}/clear_refs`, "5");
    const seen = members.map(({ lines }) => lines.length);
    const term = await this.#term();
    const stop = new AbortController();
    const probing = this.#slowestPutMs(stop.signal);
    const startMs = performance.now();
    let seconds: number;
    try {
      await operation();
      seconds = (performance.now() - startMs) / 1_000;
      await sleep(settleMs);
    } finally {
      stop.abort();
    }
    const slowestPutMs = await probing;
    return { seconds, slowestPutMs, elections: await this.#term() - term, ...this.#usage(seen) };
  }

  /** Kills all members and measures their start. Its pauses are those after they first serve. */
  async measureRestart(settleMs: number): Promise<Cost> {
    const { members } = this.#cluster;
    await Promise.all(members.map((member) => member.end("SIGKILL")));
    const startMs = performance.now();
    const seen = await Promise.all(members.map(async (member) => {
      const from = member.lines.length;
      member.start();
      await member.line("serving client traffic", from);
      return member.lines.length;
    }));
    this.#leader = await this.#cluster.leader();
    const seconds = (performance.now() - startMs) / 1_000;
    await sleep(settleMs);
    return { seconds, slowestPutMs: 0, elections: 0, ...this.#usage(seen) };
  }

  #usage(seen: readonly number[]): Pick<Cost, "peakBytes" | "pause"> {
    const { members } = this.#cluster;
    return {
      peakBytes: Math.max(...members.map(({ pid }) => peakMemoryBytes(pid))),
      pause: longestPause(members.flatMap(({ lines }, i) => lines.slice(seen[i]))),
    };
  }

  async #term(): Promise<number> {
    return Number((await this.json<{ raftTerm: string }>("maintenance/status", {})).raftTerm);
  }

  async #slowestPutMs(signal: AbortSignal): Promise<number> {
    const connection = await this.connect("KV/Put");
    let slowestMs = 0;
    while (!signal.aborted) {
      const sentMs = performance.now();
      await statusOf(connection, PROBE);
      slowestMs = Math.max(slowestMs, performance.now() - sentMs);
      await sleep(PROBE_INTERVAL_MS);
    }
    await connection.close();
    return slowestMs;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cluster[Symbol.asyncDispose]();
  }
}

function statusOf(connection: GrpcLoadConnection, message: Uint8Array): Promise<number> {
  return new Promise((resolve) => connection.call(message, resolve));
}
