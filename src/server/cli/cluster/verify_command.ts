/**
 * `kvorum verify`: checks the guarantees of a running deployment with the workloads of
 * `../verify/`.
 */
import { CommandError } from "../../../base/command_error.ts";
import { formatId } from "../../../base/ids.ts";
import { type KvorumClient, KvorumError, status } from "../../../client/mod.ts";
import { parseBackend, STORE_FLAGS } from "../../flags/backend_flags.ts";
import { durationFlag, numberFlag, textFlag } from "../../flags/flags.ts";
import { verdictOf } from "../../verify/guarantees.ts";
import { Verification } from "../../verify/verification.ts";
import type { Command, Invocation } from "../command.ts";
import { explain } from "../io/output.ts";
import { Activity, EXIT_CODES, printReport } from "./verify_report.ts";

/** Every operation stays in memory until the end, and takes about 2 kB. */
const REQUESTS_MAX = 200_000;
/**
 * After the run, the store has this long to come back for the last write, and then the clean-up.
 */
const RECOVERY_MS = 30_000;
const PROGRESS_INTERVAL_MS = 1_000;
/** If no WebSocket opens within this time, the command checks whether the server is etcd. */
const WEB_SOCKET_PROBE_MS = 1_000;

/** A client, and for `--backend` the end of its instance. */
export interface Participant {
  readonly client: KvorumClient;
  /** Resolves with an error if the instance fails. */
  readonly closed?: Promise<Error | undefined>;
}

async function verify(invocation: Invocation): Promise<number> {
  const { flags } = invocation;
  const requestCount = flags.number("rate") * flags.durationMs("duration") / 1_000;
  if (requestCount > REQUESTS_MAX) {
    throw new CommandError(
      `A run records at most ${REQUESTS_MAX} requests, and --rate and --duration allow ` +
        `${Math.ceil(requestCount)}: lower one of them`,
    );
  }
  const count = flags.number("clients");
  const backend = parseBackend(flags, []);
  if (backend === null) {
    const connect = await isEtcd(invocation)
      ? (endpoints?: readonly string[]) => invocation.httpClient(endpoints)
      : (endpoints?: readonly string[]) => invocation.client(endpoints);
    const pinned = new Map<string, KvorumClient>();
    const endpoints = new Map(invocation.endpoints.map((it) => [endpointName(it), it]));
    if (endpoints.size > 1) { for (const [name, it] of endpoints) pinned.set(name, connect([it])); }
    // At least one client fails over, and so keeps the record complete.
    const length = Math.max(1, count - pinned.size);
    return await verifyWith(
      invocation,
      Array.from({ length }, () => ({ client: connect() })),
      pinned,
    );
  }
  await using resources = new AsyncDisposableStack();
  // The database drivers would slow down every other command.
  const { openInstances } = await import("../connection/backend_stores.ts");
  const instances = await openInstances(invocation, backend, count, resources).catch((error) => {
    if (!(error instanceof CommandError)) throw error;
    invocation.terminal.printError(`kvorum: ${error.message}`);
    return null;
  });
  return instances === null ? EXIT_CODES.inconclusive : await verifyWith(invocation, instances);
}

/** Whether the endpoints lack Kvorum's WebSocket protocol, and serve etcd's JSON gateway. */
async function isEtcd(invocation: Invocation): Promise<boolean> {
  const wait = { ...invocation.wait, deadlineMs: WEB_SOCKET_PROBE_MS };
  await using overWebSocket = invocation.client();
  try {
    await status(overWebSocket, wait);
  } catch (error) {
    // Only the connection matters here: the server may reject the request.
    if (!(error instanceof KvorumError)) throw error;
  }
  if (overWebSocket.status.state === "connected") return false;
  await using overHttp = invocation.httpClient();
  try {
    return (await status(overHttp, invocation.wait)).level === 0;
  } catch (error) {
    if (!(error instanceof KvorumError)) throw error;
    // etcd may reject the user, or show its status only to root. `prepare` reports other errors.
    return ["INVALID_ARGUMENT", "PERMISSION_DENIED"].includes(error.code);
  }
}

/** An endpoint without the credentials and the query that its URL may have. */
function endpointName(endpoint: string): string {
  return endpoint.replace(/[?#].*/s, "").replace(/(?<=^|\/\/)[^/]*@/, "");
}

/**
 * Runs the workloads, cleans up and prints the report.
 * @returns the exit code
 */
export async function verifyWith(
  invocation: Invocation,
  participants: readonly Participant[],
  pinned: ReadonlyMap<string, KvorumClient> = new Map(),
): Promise<number> {
  const { flags, terminal } = invocation;
  const clients = participants.map(({ client }) => client);
  const [{ clock, prng }] = clients;
  // Safety: only this run uses the random part, so the clean-up can delete no other key.
  const prefix = `${flags.get("prefix")}${formatId(prng.id())}/`;
  const activity = new Activity(invocation);
  const verification = new Verification({
    clients,
    pinned,
    prefix,
    requestsPerSecond: flags.number("rate"),
    prng,
    onProgress: (what) => activity.count(what),
    onFailure: (error) => activity.countFailure(error),
  });
  try {
    await verification.prepare();
  } catch (error) {
    if (!(error instanceof KvorumError)) throw error;
    terminal.printError(`kvorum: Cannot use the keys under ${prefix}: ${explain(error)}`);
    return EXIT_CODES.inconclusive;
  }
  const cancelled = AbortSignal.any([
    terminal.signal,
    onFailedInstance(participants, verification),
  ]);
  const durationMs = flags.durationMs("duration");
  const elapsed = new AbortController();
  const timers = [
    clock.after(durationMs, () => elapsed.abort()),
    clock.every(PROGRESS_INTERVAL_MS, () => activity.showProgress(durationMs)),
  ];
  // Why: in an outage the clean-up waits, and a second Ctrl-C would leave keys without naming them.
  const announce = () => terminal.printError(`Interrupted. Deleting the keys under ${prefix}`);
  terminal.signal.addEventListener("abort", announce, { once: true });
  let isClean = false;
  const results = await verification.run(elapsed.signal, RECOVERY_MS, cancelled).finally(
    async () => {
      for (const timer of timers) timer.stop();
      isClean = await cleanUp(invocation, clients, prefix);
    },
  );
  const endpoints = [...pinned.keys()].map((endpoint) => (
    { endpoint, responses: verification.responseCount(endpoint) }
  ));
  printReport(invocation, { results, endpoints, activity, prefix, isClean });
  return EXIT_CODES[verdictOf(results)];
}

/**
 * Aborts when an instance fails. It counts as a violation if the instance found its data changed.
 */
function onFailedInstance(
  participants: readonly Participant[],
  { tally }: Verification,
): AbortSignal {
  const failed = new AbortController();
  for (const [i, { closed }] of participants.entries()) {
    closed?.then((error) => {
      if (error === undefined) return;
      if (error.name === "StoreDataError") {
        const evidence = `the instance of client ${i + 1} stopped: ${error.message}`;
        tally.violate("durability", "The database lost or changed a committed entry", evidence);
      }
      failed.abort();
    });
  }
  return failed.signal;
}

/** Deletes the run's keys, also after an interrupt. Returns whether it succeeded. */
async function cleanUp(
  { terminal }: Invocation,
  clients: readonly KvorumClient[],
  prefix: string,
): Promise<boolean> {
  const client = clients.find(({ status }) => !status.ended.aborted) ?? clients[0];
  try {
    await client.delete({ prefix }, { deadlineMs: RECOVERY_MS });
    return true;
  } catch (error) {
    if (!(error instanceof KvorumError)) throw error;
    terminal.printError(
      `kvorum: Cannot delete the keys under ${prefix}: ${explain(error)}. ` +
        "Delete them with kvorum del --prefix",
    );
    return false;
  }
}

/** Checks a deployment's guarantees. */
export const VERIFY_COMMAND: Command = {
  name: "verify",
  usage: "",
  help: "Check that a running store keeps its guarantees",
  description:
    "Runs concurrent clients that write, read, watch and lock a few keys under a new prefix, and " +
    "checks every result. It injects no faults, never compacts, and deletes its keys at the end. " +
    "It also checks counters, except against etcd. Servers may restart meanwhile. " +
    "Exits with 1 if a guarantee was violated, and with 2 if too " +
    "few operations completed to tell.",
  examples: [
    ["Check a deployment", "kvorum verify --endpoints https://app.example.workers.dev"],
    ["Check a database, with several instances", 'kvorum verify --backend "$DATABASE_URL"'],
    ["Check during a failover", "kvorum verify --duration 5m"],
  ],
  flags: [
    durationFlag("duration", "How long the clients run.", "30s", { least: 1_000 }),
    numberFlag(
      "clients",
      "Number of clients. The command runs at least one more client than there are " +
        "endpoints. With --backend, each client opens the store separately.",
      4,
      {
        least: 2,
        most: 32,
      },
    ),
    numberFlag("rate", "Maximum requests per second, for all clients together.", 100, {
      least: 1,
      most: 5_000,
    }),
    textFlag("prefix", "Key prefix. Each run uses a new random folder below it.", "kvorum-verify/"),
    ...STORE_FLAGS,
  ],
  run: verify,
};
