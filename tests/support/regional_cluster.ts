/** Three local processes whose peer links have a delay and a bandwidth. It needs Linux. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import type { GridLink } from "./link_grid.ts";
import { LocalCluster, type Program, type ServerProcess } from "./local_cluster.ts";
import { ShapedLink, UNSHAPED } from "./shaped_link.ts";
import { type Pair, type Route, TcpProxy } from "./tcp_proxy.ts";

const MEMBERS = [0, 1, 2];

/** A connection between two members, which are given by their indexes. */
export interface MemberConnection {
  readonly dialler: number;
  readonly acceptor: number;
  readonly pair: Pair;
}

/** All connections between two members share one link. Clients reach their member directly. */
export class RegionalCluster implements AsyncDisposable {
  readonly local: LocalCluster;
  /** The proxy in front of each member's peer port. */
  readonly proxies: TcpProxy[] = [];
  /** Every connection so far, including the closed ones. */
  readonly connections: MemberConnection[] = [];
  /** Runs before a new connection carries its first byte. */
  onConnection: (connection: MemberConnection) => void | Promise<void> = () => {};
  /** The link at index `i` joins the two members other than `i`. */
  readonly #links = MEMBERS.map(() => new ShapedLink(UNSHAPED));

  constructor(program: Program, flags: readonly string[] = []) {
    this.local = new LocalCluster(MEMBERS.length, flags, program, () => [], (peerUrl, i) => {
      this.proxies[i] = new TcpProxy(peerUrl, (pair) => this.#route(pair, i));
      return this.proxies[i].url;
    });
  }

  /** The connections that have not closed. */
  get openConnections(): MemberConnection[] {
    return this.connections.filter(({ acceptor, pair }) => this.proxies[acceptor].carries(pair));
  }

  /** Shapes all links, or only those of one member. They start without a delay or limit. */
  shape(link: GridLink, only?: ServerProcess): void {
    for (const i of MEMBERS) if (this.local.members[i] !== only) this.#links[i].shape = link;
  }

  async #route(pair: Pair, acceptor: number): Promise<Route | undefined> {
    const name = socketNameOf(pair.client);
    const dialler = this.local.members.findIndex(({ pid }) => holds(pid, name));
    // The dialler has exited, or has given up.
    if (dialler < 0) return void this.proxies[acceptor].cut([pair]);
    const connection = { dialler, acceptor, pair };
    this.connections.push(connection);
    await this.onConnection(connection);
    const link = this.#links[MEMBERS.find((i) => i !== dialler && i !== acceptor)!];
    return { link, isUp: dialler < acceptor };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.local[Symbol.asyncDispose]();
    await Promise.all(this.proxies.map((proxy) => proxy[Symbol.asyncDispose]()));
  }
}

/** The name under which `/proc` lists the other end of a local connection. */
function socketNameOf({ remoteAddr, localAddr }: Deno.TcpConn): string {
  const portOf = (address = "") => parseInt(address.split(":")[1], 16);
  const row = readFileSync("/proc/net/tcp", "utf8").split("\n")
    .map((line) => line.trim().split(/ +/))
    .find(([, from, to]) => portOf(from) === remoteAddr.port && portOf(to) === localAddr.port);
  return `socket:[${row?.[9]}]`;
}

function holds(pid: number, socketName: string): boolean {
  const folder = `/proc/${pid}/fd`;
  const descriptors = unlessGone(() => readdirSync(folder)) ?? [];
  return descriptors.some((fd) => unlessGone(() => readlinkSync(`${folder}/${fd}`)) === socketName);
}

/** Returns null if the process has exited, or has closed the descriptor. */
function unlessGone<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (["ENOENT", "ESRCH", "EACCES"].includes(Object(error).code)) return null;
    throw error;
  }
}
