import type { Mutant } from "./mutant_source.ts";

const SEARCH = "simulator/peers_search_test.ts";

/** Each removes one safety rule of the option `peers`. The search must find a counterexample. */
export const PEERS_SEARCH_MUTANTS: readonly Mutant[] = [
  {
    name: "peers search: a process forms a cluster after it has seen one",
    file: "host/membership/peers/entry_step.ts",
    search: "if (seenId !== null) return",
    replace: "if (false) return",
    caughtBy: [SEARCH, "new copies beside the old"],
  },
  {
    name: "peers search: the token is ignored",
    file: "host/membership/peers/cluster_token.ts",
    search: "peer.token !== own.token",
    replace: "false",
    caughtBy: [SEARCH, "another token at a listed address"],
  },
  {
    name: "peers search: a member learns from another token",
    file: "host/membership/peers/learned_from_peer.ts",
    search: " || hasOtherToken(own, peer)",
    replace: "",
    caughtBy: [SEARCH, "another token at a listed address"],
  },
  {
    name: "peers search: a pinned member forms a cluster",
    file: "host/membership/peers/entry_step.ts",
    search: "if (pinnedId !== null) return",
    replace: "if (false) return",
    caughtBy: [SEARCH, "pinned copies"],
  },
  {
    name: "peers search: a pinned member joins another cluster",
    file: "host/membership/peers/entry_step.ts",
    search: "clusterId === pinnedId",
    replace: "true",
    caughtBy: [SEARCH, "two pinned clusters with one token"],
  },
  {
    name: "peers search: a voter admits a newcomer that wants another cluster",
    file: "host/membership/peers/admission_step.ts",
    search: " && clusterId === own.clusterId",
    replace: "",
    caughtBy: [SEARCH, "two pinned clusters with one token"],
  },
  {
    name: "peers search: silence counts as emptiness",
    file: "host/membership/peers/entry_step.ts",
    search: "failures.length > 0",
    replace: "false",
    caughtBy: [SEARCH, "lost disks"],
  },
  {
    name: "peers search: a founder trusts one survey",
    file: "host/membership/peers/entry_step.ts",
    search: "listed.every((peer) => peer.clusterId === clusterId)",
    replace: "true",
    caughtBy: [SEARCH, "a first start"],
  },
  {
    name: "peers search: a founder that has voted starts again",
    file: "host/membership/peers/founders.ts",
    search: "founder?.instanceId.length === 0",
    replace: "founder !== undefined",
    caughtBy: [SEARCH, "old disk images"],
  },
  {
    name: "peers search: a voter's ID is admitted again",
    file: "host/membership/peers/admission_step.ts",
    search: "hasStarted(known) ?",
    replace: "false ?",
    caughtBy: [SEARCH, "old disk images"],
  },
  {
    name: "peers search: a removed ID is admitted again",
    file: "host/membership/peers/admission_step.ts",
    search: "facts.wasRemoved",
    replace: "false",
    caughtBy: [SEARCH, "old disk images"],
  },
  {
    name: "peers search: a cluster outgrows its list",
    file: "host/membership/peers/admission_step.ts",
    search: "size >= 2 * listLength",
    replace: "false",
    caughtBy: [SEARCH, "a list of one"],
  },
  {
    name: "peers search: a restored member ignores a rival",
    file: "host/membership/peers/restore_step.ts",
    search: "rivals.length > 0",
    replace: "false",
    caughtBy: [SEARCH, "a restore"],
  },
  {
    name: "peers search: a restored member takes silence for emptiness",
    file: "host/membership/peers/restore_step.ts",
    search: "failures.length > 0",
    replace: "false",
    caughtBy: [SEARCH, "a restore"],
  },
  {
    name: "peers search: a restored peer is not remembered",
    file: "host/membership/peers/learned_from_peer.ts",
    search: 'peer.state === "empty"',
    replace: 'peer.state !== "member"',
    caughtBy: [SEARCH, "a restore"],
  },
];
