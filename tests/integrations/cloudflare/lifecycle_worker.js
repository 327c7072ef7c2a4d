/** Objects whose background work is slow, fails or is deleted. They report by logging. */
import unsafe from "workerd:unsafe";
import { Queue, snapshot } from "@kvorum/kvorum";
import {
  connectObject,
  deleteObject,
  KvorumObject,
  restoreObject,
} from "@kvorum/kvorum/cloudflare/slim";

// deno-lint-ignore no-console -- the test reads the log
const report = (text) => console.error(`report: ${text};`);

class Inspected extends KvorumObject {
  constructor(state, env, options) {
    const platformAlarm = state.storage.getAlarm.bind(state.storage);
    super(state, env, options);
    this.platformAlarm = platformAlarm;
    this.report = (what, more = "") => report(`${state.id.name} ${what} ${more}`);
  }
  /** The tables and the alarm that the object is billed for. */
  async leftovers() {
    const query = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE '_cf%'";
    const tables = this.ctx.storage.sql.exec(query).toArray().map(({ name }) => name);
    return await this.platformAlarm() === null ? tables : [...tables, "alarm"];
  }
  sql(query) {
    return this.ctx.storage.sql.exec(query).toArray();
  }
}

export class Tenant extends Inspected {
  constructor(state, env, options = { allowUnauthenticated: true }) {
    super(state, env, options);
    this.scheduleOnAlarm("digest", { everySeconds: 0.2 }, () => this.report("digest"));
    this.workOnAlarm("jobs", { concurrency: 2 }, async ({ item, signal }) => {
      this.report("job", item.text());
      if (item.text() === "quick") return;
      if (item.text() !== "wait") return await this[item.text()]();
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      this.report("aborted");
    });
  }
  async erase() {
    await this.ctx.storage.deleteAll();
    this.report("deleted");
  }
  async destroy() {
    await this.deleteStore();
    this.report("deleted");
  }
  /** Never returns, and ignores its signal. */
  hang() {
    return new Promise(() => {});
  }
  eraseSoon() {
    return this.ctx.storage.setAlarm(Date.now());
  }
  onAlarm() {
    return this.erase();
  }
}

export class Closed extends Tenant {
  constructor(state, env) {
    super(state, env, {});
  }
}

export class Secure extends Tenant {
  constructor(state, env) {
    super(state, env, { rootPassword: "a long secret" });
  }
}

export class Busy extends Inspected {
  constructor(state, env) {
    super(state, env);
    const compute = (what) => {
      for (const endMs = Date.now() + 2_700; Date.now() < endMs;);
      this.report("computed", what);
    };
    if (state.id.name === "job") {
      this.workOnAlarm("jobs", { ttlSeconds: 2 }, ({ attempt }) => compute(attempt));
      return;
    }
    let hasComputed = false;
    this.scheduleOnAlarm("report", { ttlSeconds: 2, everySeconds: 1 }, ({ time }) => {
      this.report("time", time.getTime());
      if (!hasComputed) compute("");
      hasComputed = true;
    });
  }
}

export class Worker extends Inspected {
  constructor(state, env) {
    super(state, env);
    this.workOnAlarm("jobs", {}, ({ item }) => this.report("job", item.text()));
  }
  failSoon() {
    return this.ctx.storage.setAlarm(Date.now());
  }
  onAlarm() {
    this.report("failed");
    throw new Error("expected");
  }
}

/** Overrides `alarm` in the way that its name says. */
export class Overriding extends Inspected {
  async arm() {
    if (await this.ctx.storage.getAlarm() === null) {
      await this.ctx.storage.setAlarm(Date.now() + 20);
    }
  }
  async alarm() {
    const { name } = this.ctx.id;
    if (name === "alone") this.report("rang");
    if (name === "after") await super.alarm().then(() => this.onAlarm());
    if (name === "before") await this.onAlarm().then(() => super.alarm());
    if (name !== "repeating") return;
    this.report("rang");
    if ((this.count = (this.count ?? 0) + 1) < 5) await this.arm();
    await super.alarm();
  }
  // deno-lint-ignore require-await -- its callers chain it
  async onAlarm() {
    if (["before", "after"].includes(this.ctx.id.name)) this.report("rang");
  }
}

const ACTIONS = {
  method: (stub, [method, ...args]) => stub[method](...args),
  async enqueue(stub, [name, values, options]) {
    const queue = new Queue(connectObject(stub), name);
    await Promise.all(values.map((value) => queue.enqueue(value, options)));
  },
  counts: (stub) => new Queue(connectObject(stub), "jobs").counts(),
  put: (stub) => connectObject(stub).put("k", "v").then(() => "ok", ({ message }) => message),
  hibernate: (stub) => unsafe.evict(stub, { webSockets: "hibernate" }),
  delete: (stub) => deleteObject(stub),
  restoreFrom: (stub, [name], env) =>
    restoreObject(stub, snapshot(connectObject(env.Overriding.getByName(name)))),
};

export default {
  async fetch(request, env) {
    const url = new URL(request.url);
    const [, kind, className, name, ...path] = url.pathname.split("/");
    const stub = env[className].getByName(name);
    url.pathname = path.join("/");
    if (kind === "objects") return await stub.fetch(new Request(url, request));
    const result = await ACTIONS[path[0]](stub, await request.json(), env);
    return Response.json(result ?? null);
  },
};
