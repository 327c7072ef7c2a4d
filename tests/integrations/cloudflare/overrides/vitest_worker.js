/** The Worker that `vitest_test.ts` tests with Vitest. */
import { KvorumObject } from "@kvorum/kvorum/cloudflare/slim";

export class Store extends KvorumObject {
  ringCount = 0;

  constructor(state, env) {
    super(state, env);
    this.workOnAlarm("tidy", {}, async ({ item }) => {
      await scheduler.wait(50);
      await this.localClient().delete(item.text());
    });
  }

  async onAlarm() {
    this.ringCount++;
    this.alarmInside = await this.ctx.storage.getAlarm();
  }
}

export class Overriding extends KvorumObject {
  ringCount = 0;

  async alarm() {
    this.ringCount++;
    this.alarmInside = await this.ctx.storage.getAlarm();
  }
}

export default {};
