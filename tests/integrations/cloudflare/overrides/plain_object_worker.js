/** One subclass, on a plain `DurableObject` and on `KvorumObject`, where it also uses the store. */
import { DurableObject } from "cloudflare:workers";
import { Queue } from "@kvorum/kvorum";
import { KvorumObject } from "@kvorum/kvorum/cloudflare/slim";

// deno-lint-ignore no-console -- the test reads the log
const report = (text) => console.error(`report: ${text};`);

const NEXT_CENTURY_MS = Date.UTC(2100, 0);

class WithoutStore extends DurableObject {
  enqueue() {}
  awaitEvent() {
    return scheduler.wait(0);
  }
  alarm() {
    return this.onAlarm();
  }
  onAlarm() {}
}

class WithStore extends KvorumObject {
  constructor(state, env) {
    const { name } = state.id;
    super(state, env, name === "password" ? { rootPassword: "a long secret" } : {});
    this.workOnAlarm(
      "mails",
      { ttlSeconds: 2 },
      ({ item }) => report(`mail ${name} ${item.text()}`),
    );
  }
  async enqueue(text, options) {
    await new Queue(this.localClient(), "mails").enqueue(text, options);
  }
  async awaitEvent() {
    await this.localClient().put("visited", "");
  }
}

const shopOn = (Base) =>
  class extends Base {
    storage = this.ctx.storage;
    lastId = this.storage.kv.get("last") ?? 0;

    constructor(state, env) {
      const setAlarm = state.storage.setAlarm.bind(state.storage);
      super(state, env);
      this.setPlatformAlarm = setAlarm;
    }

    /** Numbers an order. That is safe only if no other request runs while it awaits storage. */
    async order(end, waitsFirst) {
      if (waitsFirst) await this.awaitEvent();
      const id = this.lastId + 1;
      const save = async (transaction) => {
        await this.storage.put({ last: id, [`order ${id}`]: "paid" });
        await this.storage.setAlarm(NEXT_CENTURY_MS + id);
        await this.enqueue(`${id}`);
        if (end === "throw") throw new Error("refused");
        if (end === "rollback") transaction.rollback();
        if (end === "reset") this.ctx.abort("reset");
      };
      if (end === "block") await this.ctx.blockConcurrencyWhile(save);
      else if (end === "nested") {
        await this.storage.transaction(() => this.storage.transaction(save));
      } else await this.storage.transaction(save);
      if (end === "rollback") return "undone";
      // These reads outlast the store's own work in this turn.
      for (let count = 0; count < 300; count++) await this.storage.get("last");
      return this.lastId = id;
    }

    /**
     * Resolves with an order's number, and the last number at an event that was pending when it
     * began.
     */
    orderBesideEvent() {
      return Promise.all([this.awaitEvent().then(() => this.lastId), this.order("commit")]);
    }

    async ringInSection(kind) {
      await this.awaitEvent();
      const work = async () => {
        await this.enqueue(kind);
        await this.arm(["later"]);
        await this.alarm();
      };
      if (kind === "block") await this.ctx.blockConcurrencyWhile(work);
      else await this.storage.transaction(work);
      return this.storage.getAlarm();
    }

    async contents() {
      return { rows: [...await this.storage.list()], alarm: await this.storage.getAlarm() };
    }

    /** Sets the alarm. Its runs end as `ends` lists. */
    async arm(ends) {
      // The store's next alarm must not replace the retry of a failed one.
      await this.enqueue("later", { delayMs: 3_600_000 });
      await this.storage.put("ends", ends);
      await this.storage.setAlarm(Date.now());
    }

    armInSyncTransaction(end) {
      this.storage.transactionSync(() => {
        this.storage.setAlarm(NEXT_CENTURY_MS);
        if (end === "throw") throw new Error("refused");
      });
    }

    /** Sets the alarm as the class did before it extended `KvorumObject`. */
    async inherit(ends, atMs = Date.now()) {
      await this.storage.put("ends", ends);
      await this.setPlatformAlarm(atMs);
    }

    hasRestarted() {
      return !this.hasRung;
    }

    async ring(retryCount) {
      this.hasRung = true;
      const [end, ...ends] = await this.storage.get("ends");
      const seen = [end, await this.storage.getAlarm(), retryCount];
      await this.storage.put({ ends, [`run ${ends.length}`]: seen });
      await this.storage.sync();
      if (end === "throw") throw new Error("expected");
      if (end === "reset") this.ctx.abort("reset");
      if (end === "again") await this.storage.setAlarm(Date.now() + 1);
      if (end === "fraction") await this.storage.setAlarm(Date.now() + 20.99);
      if (end === "quit") {
        report(`rang ${this.ctx.id.name}`);
        try {
          this.ctx.abort("quit", { retryAlarm: false });
        } finally {
          this.storage.setAlarm(NEXT_CENTURY_MS);
        }
      }
      if (end === "later") await this.storage.setAlarm(NEXT_CENTURY_MS + 0.5);
      if (end === "undo") {
        await this.storage.transaction(async (transaction) => {
          await this.storage.setAlarm(NEXT_CENTURY_MS);
          transaction.rollback();
        });
        await this.storage.put("after rollback", await this.storage.getAlarm());
      }
      if (ends.length === 0) report(`rang ${this.ctx.id.name}`);
    }
  };

const withHook = (Base) =>
  class extends shopOn(Base) {
    onAlarm() {
      return this.ring();
    }
  };

const withOverride = (Base) =>
  class extends shopOn(Base) {
    async alarm(info) {
      if (this.ctx.id.name.includes("super")) await super.alarm(info);
      await this.ring(info?.retryCount);
      if (this.ctx.id.name === "unawaited") super.alarm(info);
    }
  };

export const PlainHook = withHook(WithoutStore);
export const KvorumHook = withHook(WithStore);
export const PlainOverride = withOverride(WithoutStore);
export const KvorumOverride = withOverride(WithStore);

/** Its first `super.alarm()`, which it does not await, fails to read storage. */
export class FailsOnce extends WithStore {
  alarmCount = 0;

  constructor(state, env) {
    const errors = [];
    const getAlarm = state.storage.getAlarm.bind(state.storage);
    state.storage.getAlarm = () => errors.length > 0 ? Promise.reject(errors.pop()) : getAlarm();
    super(state, env);
    this.errors = errors;
  }

  alarm(info) {
    if (this.alarmCount++ === 0) this.errors.push(new Error("storage is unavailable"));
    super.alarm(info);
  }
}

export default {
  /** Makes a list of calls, each a method's name and its arguments, as concurrent requests. */
  async fetch(request, env) {
    const [, , className, name] = new URL(request.url).pathname.split("/");
    const calls = (await request.json()).map(([method, ...args]) =>
      env[className].getByName(name)[method](...args).catch(({ message }) => message)
    );
    return Response.json(await Promise.all(calls));
  },
};
