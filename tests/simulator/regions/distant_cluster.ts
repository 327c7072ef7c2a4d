import { assert, assertEquals } from "@std/assert";
import { crc32 } from "node:zlib";
import { MultiplexServer } from "../../support/multiplex_server.ts";
import { DEFAULT_TIMING, type MemberOptions } from "../../../src/backend/member/options.ts";
import type { Prng } from "../../../src/base/prng.ts";
import type { KvorumClient } from "../../../src/client/client.ts";
import { connect } from "../../../src/client/connect.ts";
import { channelPair } from "../../../src/net/channel/channel.ts";
import { KeyProofs } from "../../../src/net/peer/handshake.ts";
import type { Identity } from "../../../src/net/peer/hello.ts";
import { DEFAULT_PEER_TIMING } from "../../../src/net/peer/peer_limits.ts";
import { PeerMesh } from "../../../src/net/peer/peer_mesh.ts";
import { SimCluster } from "../../../src/testing/simulator/sim_cluster.ts";
import { SimNode } from "../../../src/testing/simulator/sim_node.ts";
import { drawOptions } from "../../../src/testing/simulator/sim_options.ts";
import { World } from "../../../src/testing/simulator/world.ts";
import { SIM_SIGNING } from "../cluster/sim_signing.ts";
import { Verdict } from "../verdict.ts";
import { GridNetwork, type Sharing } from "./grid_network.ts";

const RUN_MS_MAX = 600_000;
const POLL_MS = 20;

/** How a cluster differs from three members with default settings. */
export interface ClusterSettings extends Pick<MemberOptions, "timing" | "readMode" | "onEvent"> {
  readonly memberCount?: number;
  /** Returns the read mode of a member that is starting, if it differs from `readMode`. */
  readonly readModeOf?: (node: SimNode) => MemberOptions["readMode"];
}

/** Members with production's limits and the real peer transport, on a `GridNetwork`. */
export class DistantCluster {
  readonly world: World;
  readonly prng: Prng;
  readonly network: GridNetwork;
  leader!: SimNode;
  followers!: SimNode[];
  readonly verdict: Verdict;
  /** The peer transport of each node's latest start. */
  readonly meshes: Map<bigint, PeerMesh> = new Map();
  readonly #cluster: SimCluster;

  constructor(seed: number, sharing: Sharing, settings: ClusterSettings = {}) {
    const { timing, memberCount = 3, readMode = "readIndex", readModeOf, onEvent } = settings;
    const world = this.world = new World(seed);
    world.eventRounds = 32;
    world.onExcess = (what) => this.verdict.report("excess", what);
    this.verdict = new Verdict(world, false);
    this.prng = world.prngFor("regions");
    this.network = new GridNetwork(world, sharing);
    this.#cluster = new SimCluster(world, {
      ...drawOptions(seed, true),
      memberCount,
      readMode,
      quotaBytes: 2 ** 31,
      bounds: {},
      clockDrift: 0,
      syncMinMs: 0.5,
      syncMaxMs: 2,
      diskSegmentBytes: 4_194_304,
      hasSharedDisks: false,
      timing: { ...DEFAULT_TIMING, ...timing },
    }, this.verdict);
    this.#cluster.bootstrap((id) => {
      const node = new SimNode(this.#cluster, id, this.#cluster.initialMembers);
      node.observer = {
        starting: (options) => ({
          ...options,
          readMode: readModeOf?.(node) ?? readMode,
          connect: (it) => this.#meshOf(node, it),
          onEvent(event) {
            options.onEvent?.(event);
            onEvent?.(event);
          },
        }),
        failed: (error) => this.verdict.report("invariants", `${node.name} fails: ${error}`),
        observeStorage() {},
        started() {},
        ending() {},
      };
      return node;
    });
  }

  #meshOf({ id, clock }: SimNode, identity: Identity): PeerMesh {
    const dial = this.network.plugIn({ id, clock, accept: (channel) => mesh.accept(channel) });
    const mesh = new PeerMesh({
      identity,
      clock,
      prng: this.prng.fork("mesh"),
      proofs: new KeyProofs(identity.storageIdentity, SIM_SIGNING),
      checksum: (bytes) => crc32(bytes),
      admit: () => null,
      dial: (url) => dial(BigInt(url.slice("sim://".length))),
    });
    this.meshes.set(id, mesh);
    return mesh;
  }

  /**
   * Runs a scenario in virtual time, once there is a leader.
   * @throws {Error} if that leader loses its office, or the members do not end with equal data
   */
  run<T>(scenario: () => Promise<T>): Promise<T> {
    return this.runWithFaults(async () => {
      const leader = this.leader.member!;
      const { term } = leader;
      this.until(() => leader.term !== term || leader.leader !== leader.memberId)
        .then(() => this.verdict.report("elections", "A leader on a working link is deposed"));
      const result = await scenario();
      await this.until(() => this.nodes.every((node) => this.hasCaughtUp(node)));
      assertEquals(new Set(this.nodes.map(({ member }) => member!.machine.hash())).size, 1);
      return result;
    });
  }

  /** Like `run`, but the leader may change, and members may stay behind. */
  async runWithFaults<T>(scenario: () => Promise<T>): Promise<T> {
    let isOver = false;
    const result = this.#play(scenario);
    Promise.allSettled([result]).then(() => isOver = true);
    await this.world.runUntil(RUN_MS_MAX, () => isOver || this.verdict.violation !== null);
    for (const node of this.#cluster.nodes) node.crash("process");
    assertEquals(this.verdict.violation, null);
    assert(isOver, "The scenario does not end, or a follower does not catch up");
    return await result;
  }

  async #play<T>(scenario: () => Promise<T>): Promise<T> {
    const { nodes } = this.#cluster;
    await this.until(() => nodes.every(({ member }) => member?.isReady));
    // A dial to a member that had not started yet must time out before it is repeated.
    await this.sleep(DEFAULT_PEER_TIMING.helloTimeoutMs + 1_000);
    this.leader = this.#cluster.leader()!;
    this.followers = nodes.filter((node) => node !== this.leader);
    return await scenario();
  }

  get nodes(): readonly SimNode[] {
    return this.#cluster.nodes;
  }

  /** The highest term of any running member. */
  get term(): number {
    return Math.max(...this.nodes.map(({ member }) => member?.term ?? 0));
  }

  /** Whether a node has applied the leader's whole log. */
  hasCaughtUp({ member }: SimNode): boolean {
    return member?.status().appliedIndex === this.leader.member!.status().lastIndex;
  }

  /** Creates a client in a member's own process. */
  connect({ member, clock }: SimNode): KvorumClient {
    const server = new MultiplexServer({
      backend: member!,
      onInternalError: (error) => this.verdict.report("responses", `${error.stack}`),
    });
    const dial = () => {
      const [near, far] = channelPair();
      server.attach(far);
      return near;
    };
    return connect([dial], { clock, prng: this.prng.fork("client") });
  }

  sleep(durationMs: number): Promise<void> {
    return new Promise((resolve) => void this.world.after(durationMs, resolve));
  }

  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await this.sleep(POLL_MS);
  }

  /** The virtual milliseconds until a promise resolves. */
  async time(work: Promise<unknown>): Promise<number> {
    const startMs = this.world.nowMs;
    await work;
    return this.world.nowMs - startMs;
  }
}
