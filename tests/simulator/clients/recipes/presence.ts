import { Presence } from "../../../../src/client/recipes/live/presence.ts";
import { endpointsOf } from "../../../../src/client/recipes/live/services.ts";
import { text } from "../../model/kv_model.ts";
import type { CheckedCluster } from "../../cluster/checked_cluster.ts";
import { type Scenario, type ScenarioContext, TTL_SECONDS, WAIT } from "./scenario.ts";

const PLACE = "company";
type Participants = Presence["value"];

/**
 * Workers join a presence group, update their metadata and leave. Every view must match the log.
 */
export class PresenceScenario implements Scenario {
  readonly #cluster: CheckedCluster;
  #count = 0;

  constructor(cluster: CheckedCluster) {
    this.#cluster = cluster;
  }

  async run({ client, signal, wait }: ScenarioContext): Promise<void> {
    const { oracle: { model }, verdict } = this.#cluster;
    const data = ++this.#count;
    const from = model.revision;
    const participant = await Presence.join(client, PLACE, data, { ttlSeconds: TTL_SECONDS });
    try {
      signal.addEventListener("abort", () => participant.close());
      let revision = from;
      const check = () => revision = this.#check(revision, participant.value);
      check();
      participant.addEventListener("change", check);
      const nextValue = ++this.#count;
      await participant.update(nextValue);
      await participant.until((participants) =>
        participants.some(({ metadata }) => metadata === nextValue)
      );
      await wait();
      const startRevision = model.revision;
      this.#check(startRevision, await endpointsOf(client, PLACE, WAIT));
      verdict.count("participants seen");
    } finally {
      await participant.close();
    }
  }

  /** Returns the first revision at or after `from` that has exactly these participants. */
  #check(from: number, participants: Participants): number {
    const { oracle: { model }, verdict } = this.#cluster;
    const reported = participants.map(({ key, metadata, lease }) => `${key} ${metadata} ${lease}`)
      .join();
    for (let at = from; at <= model.revision; at++) {
      const there = [...model.stateAt(at).values()]
        .filter(({ key }) => text(key).startsWith(`${PLACE}/`))
        .map(({ key, value, lease }) => {
          return `${text(key)} ${JSON.parse(text(value)).Metadata} ${lease}`;
        });
      if (there.sort().join() === reported) return at;
    }
    verdict.report("live values", `no revision has the participants ${reported}`);
    return from;
  }
}
