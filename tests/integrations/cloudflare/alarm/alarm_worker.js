/**
 * Objects that use their alarm. They report by logging, so that a test needs no request to see it.
 */
import unsafe from "workerd:unsafe";
import { lock, Queue } from "@kvorum/kvorum";
import { connectObject, KvorumObject } from "@kvorum/kvorum/cloudflare";

// deno-lint-ignore no-console -- the test reads the log
const report = (text) => console.error(`report: ${text};`);

/** The platform timers that are pending in this isolate. Each would prevent hibernation. */
const timers = new Set();
const { setTimeout, clearTimeout } = globalThis;
globalThis.setTimeout = (fn, ms) => {
  const id = setTimeout(() => (timers.delete(id), fn()), ms);
  return timers.add(id), id;
};
globalThis.clearTimeout = (id) => (timers.delete(id), clearTimeout(id));

export class Store extends KvorumObject {
  constructor(state, env) {
    const platformAlarm = state.storage.getAlarm.bind(state.storage);
    super(state, env, { allowUnauthenticated: true });
    this.platformAlarm = platformAlarm;
  }
  async onAlarm() {
    report(`onAlarm ${await this.ctx.storage.getAlarm()}`);
    if (this.ctx.id.name === "repeating") await this.setOwn(7_200_000);
  }
  async setOwn(delayMs) {
    await this.ctx.storage.setAlarm(new Date(Date.now() + delayMs));
  }
  async alarms() {
    const times = [await this.ctx.storage.getAlarm(), await this.platformAlarm()];
    return times.map((atMs) => atMs && Math.round((atMs - Date.now()) / 600_000) * 10 + 0);
  }
  deleteOwn() {
    return this.ctx.storage.deleteAlarm();
  }
  async increment() {
    await using client = this.localClient();
    return await lock(client, "lock", async () => {
      const count = Number((await client.get("count"))?.text() ?? 0) + 1;
      await client.put("count", `${count}`);
      return count;
    });
  }
  async misuse() {
    await this.localClient().get("k");
    const declarations = [
      ["scheduleOnAlarm", { cron: "never" }],
      ["scheduleOnAlarm", { everySeconds: 1, signal: null }],
      ["scheduleOnAlarm", { everySeconds: 1 }],
      ["workOnAlarm", {}, "no handler"],
      ...["deadlineMs", "untilEmpty", "gracePeriodMs"].map((
        name,
      ) => ["workOnAlarm", { [name]: 1 }]),
    ];
    return declarations.map(([method, options, run = () => {}]) => {
      try {
        this[method]("late", options, run);
      } catch (error) {
        return `${error}`;
      }
    });
  }
}

export class Scheduled extends Store {
  constructor(state, env) {
    super(state, env);
    this.scheduleOnAlarm("tick", { everySeconds: 1, ttlSeconds: 8 }, ({ time }) => {
      report(`tick ${time.getTime() / 1_000}`);
    });
  }
}

export class Working extends Store {
  constructor(state, env) {
    super(state, env);
    const options = { attempts: 2, backoff: { minMs: 300 }, onError() {} };
    const run = async ({ item, attempt, token }) => {
      report(`job ${item.text()} ${attempt} ${token}`);
      if (item.text() === "failing") throw new Error("failed");
      if (item.text() === "hanging" && attempt === 1) await scheduler.wait(600_000);
    };
    this.workOnAlarm("jobs", options, run);
    this.workOnAlarm("brief claims", { ...options, ttlSeconds: 3 }, run);
  }
  alarm(info) {
    report("alarm");
    return super.alarm(info);
  }
}

const ACTIONS = {
  async enqueue(stub, { name = "jobs", values, ...options }) {
    const queue = new Queue(connectObject(stub), name);
    await Promise.all(values.map((value) => queue.enqueue(value, options)));
  },
  timerCount: () => timers.size,
  hibernate: (stub) => unsafe.evict(stub, { webSockets: "hibernate" }),
  method: (stub, [method, ...args]) => stub[method](...args),
  call: async (stub, [method, ...args]) => void await connectObject(stub)[method](...args),
};

export default {
  async fetch(request, env) {
    const url = new URL(request.url);
    const [, kind, className, name, ...path] = url.pathname.split("/");
    const stub = env[className].getByName(name);
    url.pathname = path.join("/");
    if (kind === "objects") return await stub.fetch(new Request(url, request));
    return Response.json(await ACTIONS[path[0]](stub, await request.json()) ?? null);
  },
};
