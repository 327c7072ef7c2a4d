import type { SimCluster } from "../../../src/testing/simulator/sim_cluster.ts";
import type { SimNode } from "../../../src/testing/simulator/sim_node.ts";

/** Longer than any run. */
const FOR_EVER_MS = 86_400_000;

/** Faults of one member that never end. The other two must serve every client. */
export const LASTING_FAULTS: Readonly<
  Record<string, (node: SimNode, cluster: SimCluster) => void>
> = {
  "dead process": (node) => node.crash("process"),
  "dead machine": (node) => node.crash("power"),
  "hung process": (node) => node.clock.pause(FOR_EVER_MS),
  "hung disk": (node) => node.disk.hangsUntil = new Promise(() => {}),
  "slow disk": (node) => node.disk.slownessMs = 400,
  "slow peer links": ({ id }, { network }) =>
    network.degrade({ lossRate: 0, delayMs: 300, to: id }),
  "cut from its peers": ({ id }, { network, nodes }) =>
    network.cut(nodes.flatMap((other) => [[id, other.id], [other.id, id]] as const)),
};
