import { formatId } from "../../../base/ids.ts";
import { LEVEL_BEFORE } from "../../../base/level.ts";
import type { MemberReport } from "../../../client/admin/diagnosis.ts";
import type { Member } from "../../../client/mod.ts";
import { VERSION } from "../../../version.ts";

/** Names the members for which a cluster waits before it raises its feature level. */
export function levelNotes(members: readonly Member[], reports: readonly MemberReport[]): string[] {
  const statuses = reports.flatMap(({ status }) => status ?? []);
  // etcd reports level 0.
  const level = Math.max(0, ...statuses.map(({ level }) => level));
  if (level === 0 || level >= LEVEL_BEFORE) return [];
  // A serverless store has no peer URLs, and waits for no instance.
  const awaited = members.filter(({ peerUrls }) => peerUrls.length > 0).flatMap(({ id, name }) => {
    const release = statuses.find(({ memberId }) => memberId === id)?.release;
    const isUpgraded = release && release.localeCompare(VERSION, "en", { numeric: true }) >= 0;
    if (isUpgraded) return [];
    return `${name || formatId(id)} (${release ? `runs ${release}` : "no response"})`;
  });
  if (awaited.length === 0) return [];
  return [
    `The cluster rises from feature level ${level} to ${LEVEL_BEFORE} once every member runs ` +
    `Kvorum ${VERSION}. It waits for ${awaited.join(", ")}`,
  ];
}
