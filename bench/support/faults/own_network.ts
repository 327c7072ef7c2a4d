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

/**
 * Prepares the namespace of a process that `IN_OWN_NAMESPACES` has started.
 * @param hasSmallPackets Whether packets have Ethernet's size, which costs CPU time.
 */
export async function setUpNetwork(hasSmallPackets: boolean): Promise<void> {
  // Safety: only a new namespace has no address, not even on its loopback interface.
  if (Deno.networkInterfaces().length > 0) {
    throw new Error("A trial needs its own network namespace: run `deno task bench faults`");
  }
  const sizes = hasSmallPackets ? ["mtu", "1500", "gso_max_segs", "1"] : [];
  await run("ip", ["link", "set", "lo", "up", ...sizes]);
  for (const [name, value] of Object.entries(TCP_SETTINGS)) {
    Deno.writeTextFileSync(`/proc/sys/net/ipv4/tcp_${name}`, value);
  }
}

/** From now on, drops the packets that match any of these nftables expressions. */
export async function dropPackets(matches: readonly string[]): Promise<void> {
  if (matches.length === 0) return;
  const rules = matches.map((match) => `${match} drop;`).join(" ");
  await run("nft", [
    `table ip faults { chain in { type filter hook input priority 0; ${rules} }; }`,
  ]);
}
