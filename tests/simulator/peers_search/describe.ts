/** Puts the events of a counterexample into words. */
import type { Survey } from "../../../src/host/membership/peers/contacts.ts";
import type { EntryStep } from "../../../src/host/membership/peers/entry_step.ts";
import type { Profile } from "../../../src/host/membership/peers/messages.ts";
import type { Process } from "./world.ts";

export function describeCluster(id: bigint): string {
  return `cluster ${id.toString(16).slice(0, 4)}`;
}

/** The label of the machine that a profile comes from. */
export function labelOf(profile: Profile): string {
  return storageOf(profile)[0];
}

export function describeProfile(profile: Profile): string {
  const { state, clusterId, leader } = profile;
  const [label, key] = storageOf(profile);
  const cluster = describeCluster(clusterId);
  const facts = {
    empty: clusterId === 0n ? "empty" : `empty, plans ${cluster}`,
    prepared: "restored",
    member: `in ${cluster}, ${leader === 0n ? "no leader" : "has a leader"}`,
  };
  return `${label} (${key === "0" ? "" : `disk ${Number(key) + 1}, `}${facts[state]})`;
}

export function describeSurvey({ machine }: Process, { profiles, failures }: Survey): string {
  const responses = [...profiles.values()].filter((it) => labelOf(it) !== machine.label);
  const silences = failures.map(({ text }) => `nothing from ${text}`);
  return [...responses.map(describeProfile), ...silences].join(" and ") || "only itself";
}

export function describeStep(step: EntryStep): string {
  if (step.kind === "wait") return `it waits (${step.obstacle})`;
  const verb = { propose: "proposes", form: "forms", join: "requests to join" }[step.kind];
  return `it ${verb} ${describeCluster(step.clusterId)}`;
}

function storageOf({ self }: Profile): string[] {
  return new TextDecoder().decode(self.instanceId).split(" ");
}
