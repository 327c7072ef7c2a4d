/** Measures what an operation costs. It imports nothing, so it also runs without the import map. */

/** What one operation cost. */
export interface Cost {
  readonly perSecond: number;
  /** The CPU time of the servers, and of the process that has all clients. */
  readonly serverMs: number;
  readonly clientMs: number;
  /** Zero where requests are not counted. */
  readonly requests: number;
  /** Sent and received by the clients. Zero where they are not counted. */
  readonly bytes: number;
}

/** Reads the totals of which a {@linkcode Cost} is the difference. */
export type Meter = () => Pick<Cost, "serverMs" | "requests" | "bytes">;

/** The CPU time of a Linux process, in milliseconds. */
export function cpuMs(pid: number): number {
  const fields = Deno.readTextFileSync(`/proc/${pid}/stat`).split(") ")[1].split(" ");
  return 10 * (Number(fields[11]) + Number(fields[12]));
}

/** Starts a measurement, and returns the function that ends it. */
export function stopwatch(meter: Meter): (count: number) => Cost {
  const [before, clientMs, startMs] = [meter(), cpuMs(Deno.pid), performance.now()];
  return (count) => {
    const after = meter();
    return {
      perSecond: 1_000 * count / (performance.now() - startMs),
      serverMs: (after.serverMs - before.serverMs) / count,
      clientMs: (cpuMs(Deno.pid) - clientMs) / count,
      requests: (after.requests - before.requests) / count,
      bytes: (after.bytes - before.bytes) / count,
    };
  };
}

/** Runs `count` operations from a number of concurrent callers. */
export async function inParallel(
  count: number,
  callers: number,
  run: (caller: number) => Promise<unknown>,
): Promise<void> {
  let left = count;
  await Promise.all(Array.from({ length: callers }, async (_, caller) => {
    while (left-- > 0) await run(caller);
  }));
}

/** The median of each figure. */
export function medianCost(costs: readonly Cost[]): Cost {
  const of = (field: keyof Cost) =>
    costs.map((cost) => cost[field]).sort((a, b) => a - b)[costs.length >> 1];
  return {
    perSecond: of("perSecond"),
    serverMs: of("serverMs"),
    clientMs: of("clientMs"),
    requests: of("requests"),
    bytes: of("bytes"),
  };
}

/** A cost as columns of text. */
export function formatCost({ perSecond, serverMs, clientMs, requests, bytes }: Cost): string {
  const cell = (value: number, digits: number) => value.toFixed(digits).padStart(6);
  const counted = requests > 0 ? `${cell(requests, 2)} requests${cell(bytes / 1_000, 1)} kB` : "";
  return `${cell(perSecond, 0)}/s${cell(serverMs, 2)} +${cell(clientMs, 2)} ms CPU${counted}`;
}
