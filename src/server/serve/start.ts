/** `kvorum start`: supervises a local cluster for development. */
import { once } from "node:events";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { sleep } from "../../base/sleep.ts";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { env } from "node:process";
import {
  connect,
  type KvorumClient,
  KvorumError,
  memberAdd,
  memberList,
  memberRemove,
} from "../../client/mod.ts";
import { CORRUPTED } from "../../storage/frame_log/object_record.ts";
import type { ExitStatus } from "../runtime/child_process.ts";
import { typedCommand } from "../installation.ts";
import { checkRuntime } from "./program.ts";
import { reasonOf } from "../../base/command_error.ts";
import { DATA_GONE } from "./data/data_directory.ts";
import { JOINING, OTHER_CLUSTER } from "./peers/join.ts";
import { checkClusterLayout } from "./local_cluster_data.ts";
import { type LogLine, MemberProcess } from "./member_process.ts";
import { type ProcessCommand, serveProcess } from "./serve_process.ts";
import { generateAuthority, PASSWORD_FILE, SecureFolder } from "./secure/secure_folder.ts";
import { LOOPBACK_HOSTS } from "../flags/listen_url.ts";
import { welcome } from "./secure/welcome.ts";
import { type PlannedMember, planStart, withOwnFlags } from "../flags/start_flags.ts";
import {
  IGNORED_LEVEL_VARIABLE,
  LEVEL_VARIABLE_IGNORED,
  PIN_TOO_LOW,
} from "../flags/level_flag.ts";

/** A member that died is restarted after this delay, so that the failover can be observed. */
const RESTART_DELAY_MS = 2_000;
/**
 * The time limit for replacing a member. The others may still be starting, or replacing another
 * one.
 */
const REPLACE_TIMEOUT_MS = 60_000;
/** The interval between attempts to replace a member. */
const REPLACE_RETRY_MS = 500;

/**
 * Runs a local cluster, one process per member, until `signal` aborts or a member fails to start.
 * Prints a line for each event, such as an election or a restart.
 *
 * @returns the exit code: 0 after a clean shutdown, 1 if a member failed to start.
 * @throws {CommandError} for invalid flags.
 *
 * @example Run three members for a minute
 * ```ts
 * import { start } from "@kvorum/kvorum/server";
 *
 * export async function main() {
 *   const args = ["--members", "3", "--port", "2379", "--data", "./kvorum-data"];
 *   return await start(args, AbortSignal.timeout(60_000));
 * }
 * ```
 */
export async function start(args: readonly string[], signal: AbortSignal): Promise<number> {
  checkRuntime();
  const { dataDir, fixedFlags, members, secureDir } = planStart(
    args,
    (name) => env[name],
  );
  if (env[IGNORED_LEVEL_VARIABLE]) printError(LEVEL_VARIABLE_IGNORED);
  if (fixedFlags !== null) await checkClusterLayout(dataDir, fixedFlags);
  const folder = secureDir === null ? null : new SecureFolder(secureDir);
  await folder?.create(await generateAuthority());
  // The members share this certificate, and would otherwise all issue one at the same time.
  await folder?.renew(LOOPBACK_HOSTS);
  const processes = await Promise.all(members.map(async (plan): Promise<MemberPlan> => ({
    ...plan,
    process: await serveProcess(plan.args, env),
  })));
  const cluster = new LocalCluster(processes, folder, signal);
  return await cluster.run();
}

interface MemberPlan extends PlannedMember {
  readonly process: ProcessCommand;
}

class LocalCluster {
  readonly #plans: readonly MemberPlan[];
  /** The certificates of `--secure`; null for a cluster without TLS and authentication. */
  readonly #folder: SecureFolder | null;
  readonly #signal: AbortSignal;
  readonly #running = new Map<MemberPlan, MemberProcess>();
  readonly #ready = new Set<MemberPlan>();
  readonly #lost = new Set<MemberPlan>();
  readonly #replaced = new Set<MemberPlan>();
  /** Aborts when the cluster begins to stop. */
  readonly #end = new AbortController();
  #leader = "";
  #announced = false;
  #exitCode = 0;

  constructor(
    plans: readonly MemberPlan[],
    folder: SecureFolder | null,
    signal: AbortSignal,
  ) {
    this.#plans = plans;
    this.#folder = folder;
    this.#signal = signal;
  }

  async run(): Promise<number> {
    const onAbort = () => this.#stop(0);
    this.#signal.addEventListener("abort", onAbort, { once: true });
    if (this.#signal.aborted) onAbort();
    const count = this.#plans.length;
    print(`Starting ${count === 1 ? "one member" : `${count} members`} …`);
    for (const plan of this.#plans) this.#launch(plan);
    if (!this.#end.signal.aborted) await once(this.#end.signal, "abort");
    await Promise.all([...this.#running.values()].map((process) => process.ended));
    this.#signal.removeEventListener("abort", onAbort);
    if (this.#exitCode === 0) print("All members have stopped.");
    return this.#exitCode;
  }

  #launch(plan: MemberPlan): void {
    if (this.#end.signal.aborted) return;
    const { path, args } = plan.process;
    const joining = this.#replaced.has(plan) ? JOINING.split(" ") : [];
    const process = new MemberProcess(
      { path, args: [...args, ...joining] },
      {
        onLine: (line) => this.#onLine(plan, line),
        onExit: (status, lastOutput) => {
          this.#running.delete(plan);
          this.#onExit(plan, status, lastOutput);
        },
      },
    );
    this.#running.set(plan, process);
  }

  #onLine(plan: MemberPlan, line: LogLine): void {
    switch (line.msg) {
      case "ready to serve client requests":
        this.#ready.add(plan);
        // It may need to be replaced again: with memory storage, after every restart.
        this.#replaced.delete(plan);
        if (this.#lost.delete(plan)) print(`${plan.name} is back, as process ${this.#pidOf(plan)}`);
        if (!this.#announced && this.#ready.size === this.#plans.length) this.#announce();
        return;
      case "became leader":
        if (this.#leader !== plan.name) {
          print(`${plan.name} is the leader, term ${line["raft-term"]}`);
        }
        this.#leader = plan.name;
        return;
      case `bootstrap delayed: ${OTHER_CLUSTER}`:
        // The other members keep running, so this one would wait forever. It must join them
        // instead.
        return this.#running.get(plan)?.stop(`Cannot bootstrap: ${OTHER_CLUSTER}`);
      case PIN_TOO_LOW:
        return printError(`${plan.name}: ${line["error"]}`);
      case DATA_GONE:
        return print(`${plan.name}: ${line.msg}; ${line["error"]}`);
      case "rejected peer":
        return print(`${plan.name}: ${line["error"]}`);
    }
  }

  #onExit(plan: MemberPlan, status: ExitStatus, lastOutput: string): void {
    const hasServed = this.#ready.delete(plan);
    if (this.#end.signal.aborted) return;
    const how = status.signal === null ? `exit code ${status.code}` : status.signal;
    // A member that exits before it has served would fail again in the same way.
    if (!hasServed && status.signal === null) {
      if (lastOutput.includes(JOINING) && this.#mayReplace(plan)) return void this.#replace(plan);
      if (lastOutput.includes(CORRUPTED) && this.#mayReplace(plan)) {
        return this.#awaitRemoval(plan, lastOutput);
      }
      this.#giveUp(
        plan,
        lastOutput === "" ? `${plan.name} failed to start: ${how}` : withOwnFlags(lastOutput),
      );
      return;
    }
    this.#lost.add(plan);
    print(`${plan.name} exited (${how}); restarting in ${RESTART_DELAY_MS / 1000} s`);
    const timer = setTimeout(() => this.#launch(plan), RESTART_DELAY_MS);
    this.#signal.addEventListener("abort", () => clearTimeout(timer), { once: true });
  }

  /** Keeps the cluster running without a corrupted member, which rejoins once its data is moved. */
  #awaitRemoval(plan: MemberPlan, lastOutput: string): void {
    // The member's own recovery step is for a cluster whose membership the operator manages.
    printError(withOwnFlags(lastOutput).replace(/\. To recover, .*/s, ""));
    printError(
      `${plan.name} is down and the other members keep serving. To replace it, move ` +
        `${plan.dataDir} away; it then rejoins automatically`,
    );
    this.#lost.add(plan);
    const timer = setInterval(() => {
      if (existsSync(plan.dataDir)) return;
      clearInterval(timer);
      this.#launch(plan);
    }, REPLACE_RETRY_MS);
    this.#end.signal.addEventListener("abort", () => clearInterval(timer), { once: true });
  }

  #giveUp(plan: MemberPlan, message: string): void {
    printError(message);
    // The cluster keeps running without a member that had served before, such as one with memory
    // storage.
    if (!this.#lost.has(plan) || this.#running.size === 0) this.#stop(1);
  }

  /** Whether a majority is running without it, and accepts membership changes without a login. */
  #mayReplace(plan: MemberPlan): boolean {
    return this.#folder === null && !this.#replaced.has(plan) &&
      2 * this.#running.size > this.#plans.length;
  }

  /**
   * Adds a member that has lost its data again as a new member, which catches up from the others.
   */
  async #replace(plan: MemberPlan): Promise<void> {
    print(`${plan.name} has lost its data; it rejoins as a new member`);
    this.#replaced.add(plan);
    const others = [...this.#running.keys()].map(({ clientUrl }) => clientUrl);
    await using client = connect(others);
    for (const endMs = Date.now() + REPLACE_TIMEOUT_MS;;) {
      try {
        await replaceMember(client, plan.peerUrl, this.#end.signal);
        return this.#launch(plan);
      } catch (error) {
        if (this.#end.signal.aborted) return;
        const isUnavailable = error instanceof KvorumError && error.code === "UNAVAILABLE";
        if (!isUnavailable || Date.now() > endMs) {
          return this.#giveUp(plan, `${plan.name} cannot rejoin: ${reasonOf(error)}`);
        }
      }
      await sleep(PLATFORM_CLOCK, REPLACE_RETRY_MS);
    }
  }

  #stop(exitCode: number): void {
    if (this.#end.signal.aborted) return;
    this.#end.abort();
    this.#exitCode = exitCode;
    for (const process of this.#running.values()) process.stop();
  }

  async #announce(): Promise<void> {
    this.#announced = true;
    for (const plan of this.#plans) {
      const { name, clientUrl, peerUrl } = plan;
      print(`  ${name}  clients ${clientUrl}  peers ${peerUrl}  process ${this.#pidOf(plan)}`);
    }
    const [first] = this.#plans;
    const last = this.#plans[this.#plans.length - 1];
    if (this.#folder !== null) return await this.#announceSecure(this.#folder);
    print(`Dashboard: ${first.clientUrl}/`);
    print(`Ready. Try:
  ${typedCommand()} put greeting hello --endpoints ${first.clientUrl}
  ${typedCommand()} get greeting --endpoints ${last.clientUrl}
The JSON API encodes keys and values in base64: Zm9v is foo, YmFy is bar.
  curl -s ${first.clientUrl}/v3/kv/put -d '{"key":"Zm9v","value":"YmFy"}'
  curl -s ${last.clientUrl}/v3/kv/range -d '{"key":"Zm9v"}'
  curl -sN ${first.clientUrl}/v3/watch -d '{"create_request":{"key":"Zm9v"}}'
Ctrl-C stops the cluster. Kill a member's process to see failover.`);
  }

  #pidOf(plan: MemberPlan): number | undefined {
    return this.#running.get(plan)?.pid;
  }

  async #announceSecure(folder: SecureFolder): Promise<void> {
    const password = await folder.read(PASSWORD_FILE);
    const clientUrls = this.#plans.map(({ clientUrl }) => clientUrl);
    const dataDir = dirname(folder.path);
    print(await welcome(folder, { clientUrls, dataDir, password, joinCommand: null }));
    await folder.remove(PASSWORD_FILE);
  }
}

/** Removes the member at `peerUrl`, which an earlier attempt may have added, and adds a new one. */
async function replaceMember(
  client: KvorumClient,
  peerUrl: string,
  signal: AbortSignal,
): Promise<void> {
  const wait = { deadlineMs: REPLACE_TIMEOUT_MS, signal };
  const members = await memberList(client, wait);
  const old = members.find(({ peerUrls }) => peerUrls.includes(peerUrl));
  if (old !== undefined) await memberRemove(client, old.id, wait);
  await memberAdd(client, [peerUrl], wait);
}

function print(line: string): void {
  // deno-lint-ignore no-console
  console.log(line);
}

function printError(line: string): void {
  // deno-lint-ignore no-console
  console.error(line);
}
