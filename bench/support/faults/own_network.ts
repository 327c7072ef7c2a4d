/** A network namespace for one trial, in which nftables drops real packets. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";

const run = promisify(execFile);

/** Runs a program with its own network and process IDs. All its children end with it. */
export const IN_OWN_NAMESPACES = [
  "unshare",
  "--user",
  "--map-root-user",
  "--net",
  "--pid",
  "--fork",
  "--kill-child",
  "--mount-proc",
] as const;

/**
 * A proxy doubles the socket buffers between two members, so they are kept small. Every kernel has
 * Reno, whereas the default algorithm varies and reacts differently to loss.
 */
const TCP_SETTINGS = {
  rmem: "4096 131072 131072",
  wmem: "4096 131072 262144",
  congestion_control: "reno",
};

/** Prepares the namespace of a process that `IN_OWN_NAMESPACES` has started. */
export async function setUpNetwork(): Promise<void> {
  // Safety: only a new namespace has no address, not even on its loopback interface.
  if (Deno.networkInterfaces().length > 0) {
    throw new Error("A trial needs its own network namespace: run `deno task bench faults`");
  }
  await run("ip", ["link", "set", "lo", "up"]);
  for (const [name, value] of Object.entries(TCP_SETTINGS)) {
    Deno.writeTextFileSync(`/proc/sys/net/ipv4/tcp_${name}`, value);
  }
}

/** Gives later connections to these ports packets of Ethernet's size, which costs CPU time. */
export async function useSmallPackets(ports: readonly string[]): Promise<void> {
  await run("ip", ["link", "set", "lo", "gso_max_segs", "1"]);
  await addRules("packet_size", packetsAt(ports), "tcp flags syn tcp option maxseg size set 1460");
}

/** The nftables expressions that match all packets to and from these ports. */
export function packetsAt(ports: readonly string[]): string[] {
  return ports.flatMap((port) => [`tcp sport ${port}`, `tcp dport ${port}`]);
}

/** From now on, drops the packets that match any of these nftables expressions. */
export function dropPackets(matches: readonly string[]): Promise<void> {
  return addRules("faults", matches, "drop");
}

/** From now on, refuses new connections to a port, as if no program listened there. */
export function refuseConnections(port: string): Promise<void> {
  return addRules("faults", [`tcp dport ${port} tcp flags syn`], "reject with tcp reset");
}

/** Undoes `dropPackets` and `refuseConnections`. */
export async function passAllPackets(): Promise<void> {
  // The table must exist before it can be deleted.
  await run("nft", ["add table ip faults; delete table ip faults"]);
}

async function addRules(table: string, matches: readonly string[], action: string): Promise<void> {
  if (matches.length === 0) return;
  const rules = matches.map((match) => `${match} ${action};`).join(" ");
  const chain = `chain in { type filter hook input priority 0; ${rules} }`;
  await run("nft", [`table ip ${table} { ${chain}; }`]);
}
