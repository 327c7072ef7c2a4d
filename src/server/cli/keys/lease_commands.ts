import { formatId } from "../../../base/ids.ts";
import { toText } from "../../../client/data.ts";
import type { LeaseState } from "../../../client/mod.ts";
import { RENEWALS_PER_TTL } from "../../../client/limits.ts";
import { pause } from "../../../platform/wait.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { CommandError } from "../../../base/command_error.ts";
import { booleanFlag } from "../../flags/flags.ts";
import type { Command, Invocation } from "../command.ts";
import { parseId, parseTtl } from "../command_line.ts";
import { bytesToJson } from "../io/output.ts";

/** Leases that `list` reads at once. Requests that wait in a queue would use up their timeout. */
const LIST_REQUESTS_MAX = 256;

async function grant(invocation: Invocation): Promise<number> {
  // As in etcdctl, 0 gives the shortest TTL.
  const ttl = Math.max(1, parseTtl(invocation.args[0]));
  const { id, ttlSeconds } = await invocation.client().leases.grant(ttl, invocation.wait);
  return invocation.done(`lease ${formatId(id)} granted with TTL(${ttlSeconds}s)`, {
    id: formatId(id),
    ttlSeconds,
  });
}

async function revoke(invocation: Invocation): Promise<number> {
  const id = parseId("lease", invocation.args[0]);
  await invocation.client().leases.revoke(id, invocation.wait);
  return invocation.done(`lease ${formatId(id)} revoked`, { revoked: formatId(id) });
}

async function keepAlive(invocation: Invocation): Promise<number> {
  const { terminal, flags, wait } = invocation;
  const id = parseId("lease", invocation.args[0]);
  const { leases } = invocation.client();
  let options = wait;
  for (;;) {
    const ttlSeconds = await leases.renew(id, options);
    if (ttlSeconds <= 0) throw new CommandError(`lease ${formatId(id)} expired or revoked`);
    invocation.done(`lease ${formatId(id)} keepalived with TTL(${ttlSeconds})`, {
      id: formatId(id),
      ttlSeconds,
    });
    if (flags.boolean("once")) return 0;
    const intervalMs = ttlSeconds * 1_000 / RENEWALS_PER_TTL;
    await pause(PLATFORM_CLOCK, intervalMs, terminal.signal);
    if (terminal.signal.aborted) return 0;
    // An outage must not end the command while the lease can still be renewed.
    const leftMs = Math.ceil(ttlSeconds * 1_000 - intervalMs);
    options = { ...wait, deadlineMs: Math.max(leftMs, wait.deadlineMs ?? 0) };
  }
}

async function timeToLive(invocation: Invocation): Promise<number> {
  const id = parseId("lease", invocation.args[0]);
  const withKeys = invocation.flags.boolean("keys");
  const options = { ...invocation.wait, keys: withKeys };
  const { remainingSeconds, ttlSeconds, keys } = await invocation.client().leases.state(
    id,
    options,
  );
  if (invocation.isJson) {
    invocation.printJson({
      id: formatId(id),
      remainingSeconds,
      ttlSeconds,
      ...(withKeys ? { keys: keys.map(bytesToJson) } : {}),
    });
  } else if (remainingSeconds < 0) {
    invocation.print(`lease ${formatId(id)} already expired`);
  } else {
    const attached = withKeys ? `, attached keys([${keys.map(toText).join(" ")}])` : "";
    const text = `granted with TTL(${ttlSeconds}s), remaining(${remainingSeconds}s)${attached}`;
    invocation.print(`lease ${formatId(id)} ${text}`);
  }
  return 0;
}

async function list(invocation: Invocation): Promise<number> {
  const { leases } = invocation.client();
  const ids = (await leases.list(invocation.wait)).sort((a, b) => a < b ? -1 : 1);
  if (invocation.isJson) {
    invocation.printJson({ leases: ids.map(formatId) });
    return 0;
  }
  const states: LeaseState[] = [];
  const stateOf = (id: bigint) => leases.state(id, { ...invocation.wait, keys: true });
  for (let at = 0; at < ids.length; at += LIST_REQUESTS_MAX) {
    states.push(...await Promise.all(ids.slice(at, at + LIST_REQUESTS_MAX).map(stateOf)));
  }
  invocation.printTable(
    ["LEASE", "TTL", "REMAINING", "KEYS"],
    ids.flatMap((id, i) => {
      const { ttlSeconds, remainingSeconds, keys } = states[i];
      // The lease has ended since it was listed.
      if (remainingSeconds < 0) return [];
      return [[formatId(id), `${ttlSeconds}s`, `${remainingSeconds}s`, String(keys.length)]];
    }),
  );
  return 0;
}

/** `kvorum lease`. */
export const LEASE_COMMANDS: readonly Command[] = [
  {
    name: "lease grant",
    usage: "TTL",
    help: "Create a lease with a TTL, such as 60 or 5m",
    description: 'Keys attached with "put --lease" are deleted when the lease expires.',
    examples: [["Create a 60-second lease", "kvorum lease grant 60"]],
    run: grant,
  },
  {
    name: "lease revoke",
    usage: "ID",
    help: "Revoke a lease and delete its keys",
    examples: [["Revoke a lease", "kvorum lease revoke 694d77aa9e38260f"]],
    run: revoke,
  },
  {
    name: "lease keep-alive",
    usage: "ID",
    help: "Keep a lease alive until interrupted",
    description: "In an outage, retries until the lease's TTL has passed, and then exits with 1.",
    examples: [
      ["Renew until Ctrl-C", "kvorum lease keep-alive 694d77aa9e38260f"],
      ["Renew once", "kvorum lease keep-alive 694d77aa9e38260f --once"],
    ],
    flags: [booleanFlag("once", "Renew once and exit.")],
    run: keepAlive,
  },
  {
    name: "lease timetolive",
    usage: "ID",
    help: "Show a lease's remaining TTL",
    examples: [[
      "Show the TTL and the attached keys",
      "kvorum lease timetolive 694d77aa9e38260f --keys",
    ]],
    flags: [booleanFlag("keys", "Also list the attached keys.")],
    run: timeToLive,
  },
  {
    name: "lease list",
    usage: "",
    help: "List leases",
    examples: [["List leases with their TTLs", "kvorum lease list"]],
    run: list,
  },
];
