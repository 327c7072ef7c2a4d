import { crc32 } from "../../base/crc32.ts";
import { DATABASE_MEMBER, type History } from "../../proto/history.ts";
import type { Backend } from "../../backend/backend.ts";

/**
 * The history as watches and read replicas see it. A database's failover begins a new one, because
 * the new primary may issue lost revisions again. Only an instance that has itself followed the log
 * across the failover still matches its earlier report. Backups keep their lineage.
 */
export function watchedHistoryOf(backend: Backend): History {
  const history = historyOf(backend);
  const { timeline, instanceId } = backend;
  if (!timeline) return history;
  const instances = [
    crc32(new TextEncoder().encode(timeline), crc32(instanceId)),
    backend.replayId!,
  ];
  const members = instances.map((instance) => ({ memberId: DATABASE_MEMBER, instance }));
  return { ...history, members };
}

/** Identifies the cluster's history by its storages, which are all new in a recreated cluster. */
export function historyOf({ memberId, instanceId, machine }: Backend): History {
  // A member publishes its storage ID through the log, shortly after it starts serving.
  const others = machine.members.list().filter(({ id }) => id !== memberId);
  const members = [{ id: memberId, instanceId }, ...others]
    .filter(({ instanceId }) => instanceId.length > 0)
    // Only a checksum, because the ID itself authenticates a storage whose identity record has
    // version 1, and so no key pair.
    .map(({ id, instanceId }) => ({ memberId: id, instance: crc32(instanceId) }));
  return { members, isCopy: false, isStale: false, isLagging: false };
}
