import type { Prng } from "../../../src/base/prng.ts";
import type { KvorumClient } from "../../../src/client/client.ts";
import { KvorumError } from "../../../src/client/errors.ts";
import type { KeyRange } from "../../../src/client/kv/key_range.ts";
import { Session } from "../../../src/client/recipes/sessions/session.ts";
import { op } from "../../../src/client/kv/txn.ts";
import { create } from "../../../src/proto/codec.ts";
import { DeleteRangeRequest, PutRequest, RangeRequest, TxnRequest } from "../../../src/proto/kv.ts";
import type { CallName, RequestOf } from "../model/permissions.ts";
import type { CheckedCluster } from "../cluster/checked_cluster.ts";
import { Actor } from "./actor.ts";
import type { ClientWires } from "./client_wires.ts";
import type { SimServices } from "./sim_services.ts";
import { anyKeys, USER_NAMES } from "./user_requests.ts";
import { AuthenticatedCaller } from "./authenticated_caller.ts";

const WAIT = { deadlineMs: 6_000 };
const LEASE_SECONDS = 4;
/** Maximum duration of a watch. */
const WATCH_MS_MAX = 10_000;

type Keys = ReturnType<typeof anyKeys>;

/** Acts as a user through the real client, which logs in again automatically. */
export class UserProgram extends Actor {
  readonly #prng: Prng;
  readonly #name: string;
  readonly #client: KvorumClient;
  /** A synthetic login for the `Users` check, which does not see the client's logins. */
  readonly #login: number;
  #session: Session | null = null;
  #valueCount = 0;

  /** @param wires Connections to ports that require a login. */
  constructor(cluster: CheckedCluster, services: SimServices, wires: ClientWires, number: number) {
    super(cluster);
    this.#prng = cluster.world.prngFor(`program of a user ${number}`);
    this.#name = USER_NAMES[number % USER_NAMES.length];
    this.#login = -number;
    cluster.oracle.users.knows(this.#login, { name: this.#name, password: null });
    const visitor = new AuthenticatedCaller(cluster, services, this.#prng, this.#name);
    const credentials = { token: () => visitor.newToken() };
    this.#client = wires.connect(700 + number, 1, this.#prng.chance(0.3), credentials);
    for (const act of [() => this.#act(), () => this.#watch()]) {
      this.live(this.#again(act));
    }
  }

  async #again(act: () => Promise<void>): Promise<void> {
    const { verdict } = this.cluster;
    while (!this.isStopped) {
      await this.wait(this.cluster.pauseMs(this, this.#prng, 4));
      try {
        await act();
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
        verdict.count(`user program errors: ${error.name} ${error.code}`);
      }
    }
    await this.release(this.#session);
  }

  /** Makes a call and passes its response to the `Users` check. */
  async #checkedCall<K extends CallName>(
    call: K,
    request: RequestOf<K>,
    send: () => Promise<object>,
  ): Promise<void> {
    const { committedLog, oracle, verdict } = this.cluster;
    const from = committedLog.lastIndex;
    const response = await send();
    const span = { from, through: committedLog.lastIndex };
    oracle.users.succeeded({ login: this.#login, call, request, span }, response);
    verdict.count(`responses to user programs' ${call}`);
  }

  async #act(): Promise<void> {
    const prng = this.#prng;
    const client = this.#client;
    const keys = anyKeys(prng);
    const { key } = keys;
    const range = rangeOf(keys);
    const previous = prng.chance(0.3);
    const value = `${this.#name} ${++this.#valueCount}`;
    const roll = prng.next();
    if (roll < 0.35) {
      const request = create(RangeRequest, keys);
      await this.#checkedCall("Range", request, () => client.range(range, WAIT));
    } else if (roll < 0.55) {
      const request = create(PutRequest, { key, prevKv: previous });
      await this.#checkedCall("Put", request, () => client.put(key, value, { ...WAIT, previous }));
    } else if (roll < 0.65) {
      const request = create(DeleteRangeRequest, { ...keys, prevKv: previous });
      await this.#checkedCall(
        "DeleteRange",
        request,
        () => client.delete(range, { ...WAIT, previous }),
      );
    } else if (roll < 0.8) {
      const request = create(TxnRequest, {
        success: [{ requestRange: create(RangeRequest, { key }) }],
      });
      await this.#checkedCall("Txn", request, () => client.txn().do(op.get(key)).commit(WAIT));
    } else await this.#hold(key, value);
  }

  /** Attaches keys to a lease. The user may later lose access to them. */
  async #hold(key: Uint8Array, value: string): Promise<void> {
    if (this.#session?.isLive !== true) {
      const options = { ttlSeconds: LEASE_SECONDS, ...WAIT };
      this.#session = await Session.open(this.#client, options);
    }
    const { lease } = this.#session;
    const request = create(PutRequest, { key, lease });
    await this.#checkedCall("Put", request, () => this.#client.put(key, value, { ...WAIT, lease }));
  }

  async #watch(): Promise<void> {
    const { committedLog, oracle: { users }, verdict, world } = this.cluster;
    const keys = anyKeys(this.#prng);
    const call = "Watch";
    const watch = this.#client.watch(rangeOf(keys), { previous: this.#prng.chance(0.5) });
    const stop = world.after(this.#prng.next() * WATCH_MS_MAX, () => watch.close());
    try {
      for await (const batch of watch) {
        const span = { from: users.indexOf(batch.revision), through: committedLog.lastIndex };
        users.succeeded({ login: this.#login, call, request: keys, span }, batch);
        verdict.count("events of users' programs", batch.events.length);
      }
    } finally {
      stop();
    }
  }
}

function rangeOf({ key, rangeEnd }: Keys): KeyRange {
  if (rangeEnd.length === 0) return key;
  return rangeEnd.length === 1 && rangeEnd[0] === 0 ? { from: key } : { from: key, to: rangeEnd };
}
