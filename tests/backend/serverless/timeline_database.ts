import type * as db from "../../../src/backend/serverless/database.ts";
import { OrderingDatabase } from "./ordering_database.ts";

/** A database that reports its timeline, as PostgreSQL does. */
export class TimelineDatabase extends OrderingDatabase {
  current = 1;
  recorded: string | null = null;
  isReadable = true;
  mayBeDeposed = false;

  /** Returns a function that promotes a standby which lacks all later writes. */
  override detachStandby(): () => void {
    const undo = super.detachStandby();
    const { recorded } = this;
    return () => {
      undo();
      this.recorded = recorded;
      this.current++;
    };
  }

  override async read(from: number): Promise<db.LogTail> {
    const timeline = { current: `${this.current}`, recorded: this.recorded };
    const { mayBeDeposed } = this;
    return { ...await super.read(from), mayBeDeposed, ...this.isReadable && { timeline } };
  }

  override async append(append: db.Append): Promise<db.Appended | null> {
    return this.#isOutdated(append) ? null : await super.append(append);
  }

  override async appendOrdered(append: db.Append): Promise<db.LogTail | null> {
    return this.#isOutdated(append) ? null : await super.appendOrdered(append);
  }

  #isOutdated({ timeline }: db.Append): boolean {
    return timeline !== undefined && (!this.isReadable || timeline !== `${this.current}`);
  }

  recordTimeline(timeline: string): Promise<void> {
    if (timeline === `${this.current}`) this.recorded = timeline;
    return Promise.resolve();
  }
}
