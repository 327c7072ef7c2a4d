/** Runs programs for Deno KV's API on a database that all requests share. */
import { env } from "cloudflare:workers";
import { connectObject, KvorumObject } from "@kvorum/kvorum/cloudflare";
import { KvU64, openKv } from "@kvorum/kvorum/kv";
import { runProgram } from "../../../extras/deno_kv/random_program.ts";

let requests = 0;

export class Store extends KvorumObject {
  kvorumCall(...args) {
    requests++;
    return super.kvorumCall(...args);
  }
}

const connect = () => connectObject(env.KVORUM.getByName("app"));
const shared = await openKv(connect);

const ACTIONS = {
  async program(seed, steps) {
    await using client = connect();
    return await runProgram(await openKv(client, `seed-${seed}`), KvU64, +seed, +steps);
  },
  async count() {
    await shared.atomic().sum(["count"], 1n).commit();
    return Number(`${(await shared.get(["count"])).value}`);
  },
  async watch() {
    for await (const [{ value }] of shared.watch([["count"]])) if (value > 20n) return `${value}`;
  },
  async listLarge(count) {
    const kv = await openKv(connect, "large");
    for (let first = 0; first < count; first += 10) {
      const operation = kv.atomic();
      for (let at = first; at < first + 10; at++) operation.set([at], new Uint8Array(65_536));
      await operation.commit();
    }
    return await Array.fromAsync(kv.list({ prefix: [] }, { limit: 500 }), ({ key }) => key[0]);
  },
  requests: () => requests,
};

export default {
  async fetch(request) {
    const [, action, ...args] = new URL(request.url).pathname.split("/");
    return Response.json(await ACTIONS[action](...args));
  },
};
