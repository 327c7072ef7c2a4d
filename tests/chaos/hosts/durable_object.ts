/**
 * A Durable Object in workerd, with a paged store. Half of its clients use transactions.
 *
 * Nearly half of the calls that they make inside `storage.transaction` first run in a transaction
 * that rolls back.
 */
import { Workerd } from "../../integrations/cloudflare/workerd.ts";
import { bundleProgram } from "../../support/bundle_program.ts";
import { sleep } from "../../support/sleep.ts";
import type { Host, Route, RunningHost } from "../host.ts";
import { lostReplies, ProxyLink, silence } from "./links.ts";
import { TransactionTransport } from "./object_transactions.ts";
import { bundleWithPrevious } from "./previous_release.ts";
import { FREEZE_MS, FULL_MS, started } from "./servers.ts";

const WORKER = new URL("object_worker.ts", import.meta.url);
const ROLLBACKS = 10;

class RunningObject implements RunningHost {
  readonly workerd: Workerd;
  readonly links: readonly ProxyLink[];
  readonly transactions = { started: 0, pending: 0, restUntilMs: 0 };
  #routeCount = 0;

  constructor(workerd: Workerd) {
    this.workerd = workerd;
    this.links = [new ProxyLink(workerd.url)];
  }

  /** Calls a method of the object. Returns the message of its error, or null. */
  async call(action: string, argument: unknown = null): Promise<string | null> {
    const request = { method: "POST", body: JSON.stringify(argument) };
    return await (await fetch(`${this.workerd.url}/actions/${action}`, request)).json();
  }

  /** The same, for a method that must succeed. */
  async require(action: string, argument: unknown = null): Promise<void> {
    const message = await this.call(action, argument);
    if (message !== null) throw new Error(`${action}: ${message}`);
  }

  route(): Route {
    if (this.#routeCount++ % 2 === 0) return this.plainRoute();
    const transport = new TransactionTransport(this.workerd.url, this.links[0], this.transactions);
    return { endpoints: [], transport };
  }

  plainRoute(): Route {
    return { endpoints: [this.links[0].url] };
  }

  directRoute(): Route {
    return { endpoints: [this.workerd.url] };
  }

  reopen(): Promise<void> {
    return this.workerd.restart();
  }

  takeProblems(): string[] {
    const { log } = this.workerd;
    this.workerd.log = "";
    // The workloads leave a job in that queue on purpose, which a run of five minutes reports.
    return [...new Set(log.match(/kvorum: .*/g))]
      .filter((line) => !line.includes('jobs have waited in the queue "load/jobs/other"'));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.workerd.kill();
    await this.links[0][Symbol.asyncDispose]();
  }
}

/** The host of this file. */
export const DURABLE_OBJECT: Host<RunningObject> = {
  name: "durable-object",
  title: "Durable Object in workerd",
  async start({ withPreviousRelease }) {
    const script = await (withPreviousRelease ? bundleWithPrevious : bundleProgram)(WORKER);
    const workerd = await Workerd.start(script, { Store: "Store" });
    return await started(new RunningObject(workerd), async () => {
      // `limitStorage` needs this flag.
      const path = `${workerd.directory}/config.capnp`;
      const config = await Deno.readTextFile(path);
      await Deno.writeTextFile(path, config.replace('"unsafe_module"', '$&, "experimental"'));
      await workerd.restart();
    });
  },
  faults: {
    async previousRelease({ workerd }) {
      await workerd.deploy(await bundleProgram(WORKER));
    },
    async kill(object, stage) {
      await object.call("abort");
      await stage.untilWrites();
      await object.workerd.restart();
    },
    async freeze({ workerd: { pid } }) {
      Deno.kill(pid, "SIGSTOP");
      await sleep(FREEZE_MS);
      Deno.kill(pid, "SIGCONT");
    },
    lostReplies,
    silence,
    async storageFull(object, { truth, kvorum, findings }) {
      await object.require("limitStorage", 0);
      await sleep(FULL_MS);
      await truth.get("bulk/large");
      await object.require("limitStorage", 2 ** 33);
      await kvorum.disarm(truth);
      const problems = object.takeProblems().filter((text) => !/full|space/i.test(text));
      for (const problem of problems) findings.report(problem);
    },
    async undoneWrite(object, { truth, kvorum, findings, until }) {
      const count = object.transactions.started + ROLLBACKS;
      await until("calls inside transactions", () => object.transactions.started >= count);
      const report = ({ name }) => findings.report(`a client saw ${name}, which was rolled back`);
      const watch = truth.watch({ prefix: "undone/" });
      await watch.opened();
      const watching = (async () => {
        for await (const { events } of watch) report(events[0].kv);
      })().catch((error) => {
        // The suite compacts meanwhile, which ends an idle watch that has to reconnect.
        if (!(error instanceof kvorum.CompactedError)) findings.report(error.stack);
      });
      for (let i = 0; i < ROLLBACKS; i++) {
        await object.require("rollBack", i % 2 === 0 ? null : `undone/${i}`);
        findings.count("rollbacks");
        await sleep(50);
      }
      (await truth.range({ prefix: "undone/" }, { keysOnly: true })).kvs.forEach(report);
      await watch.close();
      await watching;
    },
    storageErased: (object) => object.require("erase"),
  },
};
