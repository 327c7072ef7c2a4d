/** Visits every reachable state of a scenario, breadth first. */
import { checkOneCluster } from "./checks.ts";
import { movesOf } from "./moves.ts";
import type { Scenario } from "./scenarios.ts";
import { type Budget, firstWorld, numberOf, settled, type World } from "./world.ts";

export interface SearchResult {
  readonly stateCount: number;
  /** The kinds of event that occurred. */
  readonly events: ReadonlySet<string>;
  /** The shortest sequence of events that breaks a property, as text. Null if there is none. */
  readonly counterexample: string | null;
}

interface Trail {
  readonly describe: () => string;
  readonly before: Trail | null;
}

const NO_EVENTS: Budget = { crashes: 0, lostDisks: 0, joins: 0, restores: 0, rollbacks: 0 };

export function search({ machines }: Scenario, budget: Partial<Budget>): SearchResult {
  const first = firstWorld(machines, { ...NO_EVENTS, ...budget });
  const visited = new Set([keyOf(first)]);
  const tried = new Set<string>();
  const events = new Set<string>();
  let frontier: { world: World; trail: Trail | null }[] = [{ world: first, trail: null }];
  while (frontier.length > 0) {
    const next: typeof frontier = [];
    for (const { world: from, trail: before } of frontier) {
      for (const move of movesOf(from)) {
        events.add(move.kind);
        const unsettledKey = keyOf(move.world);
        if (!move.violation && (visited.has(unsettledKey) || tried.has(unsettledKey))) continue;
        tried.add(unsettledKey);
        const world = settled(move.world);
        const trail = { describe: move.describe, before };
        const violation = move.violation ?? checkOneCluster(world);
        if (violation !== null) {
          return { stateCount: visited.size, events, counterexample: textOf(trail, violation) };
        }
        const key = keyOf(world);
        if (visited.has(key)) continue;
        visited.add(key);
        next.push({ world, trail });
      }
    }
    frontier = next;
  }
  return { stateCount: visited.size, events, counterexample: null };
}

function keyOf({ processes, clusters, requests, budget }: World): string {
  return [...processes, budget, requests, ...clusters].map(numberOf).join();
}

function textOf(last: Trail, violation: string): string {
  const steps: string[] = [];
  for (let trail: Trail | null = last; trail !== null; trail = trail.before) {
    steps.unshift(trail.describe());
  }
  return [`${violation}:`, ...steps.map((step, i) => `  ${i + 1}. ${step}`)].join("\n");
}
