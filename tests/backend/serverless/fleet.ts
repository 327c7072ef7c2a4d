/**
 * Instances as processes on a real database, under the chaos load and the linearizability checker.
 */
import { assert, assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { SeededPrng } from "../../../src/base/prng.ts";
import { GrpcCode, RpcError } from "../../../src/base/rpc_error.ts";
import { connect, hashKv } from "../../../src/client/mod.ts";
import { PLATFORM_CLOCK as clock } from "../../../src/platform/clock.ts";
import { chaos, historyOf } from "../../chaos/chaos.ts";
import { type Environment, type Findings, sleep } from "../../chaos/environment.ts";
import { freePorts } from "../../support/free_ports.ts";
import { type Program, ServerProcess } from "../../support/local_cluster.ts";
import { SEED } from "../../support/seed.ts";
import { attempt, type PlainStore, Registers } from "./registers.ts";

/** The path of the program that an instance runs. */
export const INSTANCE_PROGRAM: string = fileURLToPath(
  new URL("instance_program.ts", import.meta.url),
);

/** Uses the JSON API, whose writes carry no request identity. */
export function plainStore(instance: ServerProcess): PlainStore {
  const call = async (path: string, body: object) => {
    const response = await instance.call<{ kvs?: { value: string }[] }>(path, body, 5_000);
    if (response === null) throw new RpcError(GrpcCode.UNAVAILABLE, "no response");
    return response.kvs === undefined ? null : atob(response.kvs[0].value);
  };
  return {
    put: (key, value) => call("/v3/kv/put", { key: btoa(key), value: btoa(value) }),
    get: (key) => call("/v3/kv/range", { key: btoa(key) }),
  };
}

/** One instance for each database URL. */
export class Fleet implements AsyncDisposable {
  readonly instances: readonly ServerProcess[];
  readonly ground: Environment;
  readonly #urls: string[];
  /** A workload that an error ends may leave its client open. */
  readonly #clients = new AsyncDisposableStack();

  private constructor(databases: readonly string[], script: readonly string[]) {
    const program: Program = [Deno.execPath(), "run", "--quiet", "-A", "--unstable-kv", ...script];
    this.instances = freePorts(databases.length).map((port, i) =>
      new ServerProcess(`i${i}`, `http://127.0.0.1:${port}`, [databases[i], `${port}`], program)
    );
    const urls = this.#urls = this.instances.map(({ clientUrl }) => clientUrl);
    this.ground = {
      clock,
      prng: new SeededPrng(SEED),
      links: [],
      connect: () => this.#clients.use(connect(urls)),
    };
  }

  /** @param script The last arguments of `deno run`. */
  static async start(
    databases: readonly string[],
    script: readonly string[] = [INSTANCE_PROGRAM],
  ): Promise<Fleet> {
    await using cleanup = new AsyncDisposableStack();
    const fleet = cleanup.use(new Fleet(databases, script));
    await Promise.all(fleet.instances.map((instance) => fleet.restart(instance)));
    cleanup.move();
    return fleet;
  }

  pick(): ServerProcess {
    return this.instances[this.ground.prng.between(0, this.instances.length)];
  }

  /** Kills an instance if it runs, and waits until it serves again. */
  async restart(instance: ServerProcess): Promise<void> {
    if (instance.isRunning) await instance.end("SIGKILL");
    const from = instance.lines.length;
    instance.start();
    await instance.line("serving", from);
  }

  async freezeOne(durationMs: number): Promise<void> {
    const { pid } = this.pick();
    Deno.kill(pid, "SIGSTOP");
    await sleep(this.ground, durationMs);
    Deno.kill(pid, "SIGCONT");
  }

  /**
   * Runs the workloads during `injectFaults`, and asserts every guarantee.
   *
   * @param fillerCount How many large values to write. They make snapshots and trims frequent.
   */
  async check(fillerCount: number, injectFaults: () => Promise<void>): Promise<Findings> {
    const { ground } = this;
    const pickStore = () => plainStore(this.pick());
    const registers = new Registers();
    await using truth = connect(this.#urls, { deadlineMs: 60_000 });
    const fill = async (signal: AbortSignal) => {
      for (let i = 0; i < fillerCount && !signal.aborted; i++) {
        await attempt(ground, pickStore().put("filler", "x".repeat(100_000)));
        await sleep(ground, 50);
      }
    };
    const findings = await chaos(ground, {
      truth,
      async scenario() {
        const end = new AbortController();
        await Promise.all([
          injectFaults().finally(() => end.abort()),
          fill(end.signal),
          ...[0, 1, 2].map(() => registers.run(ground, pickStore, end.signal)),
        ]);
      },
    });
    // Not after a failure: workloads that still run would spin on a closed client and hide the
    // error.
    await this.#clients.disposeAsync();
    const written = await historyOf(truth, "register/", Infinity);
    registers.check(written.map(({ value }) => value), findings);
    assertEquals(findings.violations, []);
    for (const what of ["writes", "register writes", "locks held"]) {
      assert(findings.counts.has(what), `no ${what}: ${findings}`);
    }
    const lines = this.instances.flatMap(({ lines }) => lines);
    assertEquals(lines.filter((line) => /^(failed|internalError)/.test(line)), []);
    const { revision } = await truth.put("end", "");
    const hashes = await Promise.all(this.#urls.map(async (url) => {
      await using client = connect(url);
      return (await hashKv(client, revision)).hash;
    }));
    assertEquals(new Set(hashes).size, 1);
    return findings;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const instance of this.instances) if (instance.isRunning) await instance.end("SIGKILL");
  }
}
