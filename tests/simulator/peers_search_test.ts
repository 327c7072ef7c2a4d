/** The exhaustive search of the option `peers`, with its small bounds. */
import { assert, assertEquals } from "@std/assert";
import { SCENARIOS } from "./peers_search/scenarios.ts";
import { search } from "./peers_search/search.ts";

/** The kinds of event that each scenario must reach, so that it cannot pass by doing nothing. */
const REQUIRED_EVENTS = {
  "a first start": ["form", "silence", "admitted"],
  "lost disks": ["removed", "admitted", "no leader", "seen", "form"],
  "old disk images": ["used", "admitted"],
  "a restore": ["restored start", "prepared", "crashes"],
  "an unlisted member": ["admitted"],
  "a list of one": ["short list", "form"],
  "new copies beside the old": ["seen", "form", "removed"],
  "pinned copies": ["pinned", "removed"],
  "another token at a listed address": ["form"],
  "two running clusters": ["other token", "admitted"],
  "two pinned clusters with one token": ["other cluster", "not joining", "admitted"],
};

for (const [name, scenario] of Object.entries(SCENARIOS)) {
  Deno.test(`peers is safe in every order of events: ${name}`, () => {
    const { counterexample, events } = search(scenario, scenario.small);
    assert(counterexample === null, counterexample);
    assertEquals(REQUIRED_EVENTS[name].filter((kind) => !events.has(kind)), []);
  });
}
