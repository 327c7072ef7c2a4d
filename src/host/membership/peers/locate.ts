import { backoffMs } from "../../../base/backoff.ts";
import { NO_MEMBER } from "../../../base/ids.ts";
import { pause } from "../../../platform/wait.ts";
import { recoveryAdvice } from "./advice.ts";
import type { Survey } from "./contacts.ts";
import type { RunningContext } from "./context.ts";

const RETRY = { minMs: 250, maxMs: 2_000 };
/** A start or an election is over within this time. */
const SETTLE_MS = 5_000;

/**
 * Finds the addresses of the other members, at the start and whenever a member is disconnected,
 * until the member stops. An address is only a hint: the handshake still verifies each peer's
 * identity.
 */
export async function locateMembers(context: RunningContext): Promise<void> {
  const { member, roster, mesh, clock, signal, report, wording } = context;
  let retries = 0;
  let ledAtMs = clock.nowMs();
  await surveyCluster(context);
  while (true) {
    await pause(clock, backoffMs(RETRY, retries++), signal);
    if (signal.aborted) return;
    if (member.leader !== NO_MEMBER) {
      ledAtMs = clock.nowMs();
      if (roster.list().every(({ id }) => id === member.memberId || mesh.isConnected(id))) continue;
    }
    const { profiles, failures } = await surveyCluster(context);
    const isLeaderless = member.leader === NO_MEMBER && clock.nowMs() - ledAtMs >= SETTLE_MS;
    if (!isLeaderless || signal.aborted) continue;
    const emptied = [...profiles].filter(([, { state }]) => state === "empty")
      .map(([url]) => `${url} is empty`).sort();
    const causes = [...emptied, ...failures.map(({ text }) => text)];
    // A cluster that has never held an election has no data to recover.
    const advice = member.status().term > 0 ? recoveryAdvice(wording) : "Start the other members";
    report([...causes, "No leader is known", advice].join(". "));
  }
}

/** Queries the stored URLs and `peers`, and dials each member at the URL where it responded. */
export async function surveyCluster(context: RunningContext): Promise<Survey> {
  const { member, roster, mesh, contacts, own, report, wording } = context;
  contacts.learn(roster.list().flatMap(({ peerUrls }) => peerUrls));
  const survey = await contacts.survey(own.profile());
  for (const [url, { state, self, clusterId, members, index }] of survey.profiles) {
    if (state !== "member") continue;
    if (clusterId !== member.clusterId) {
      report(
        `${url} belongs to another cluster. Correct ${wording.peers}, or delete the storage of ` +
          "the members whose data you no longer need",
      );
    } else if (self.id !== member.memberId) {
      // A joining member has no member table, and a restarted member's table may be outdated. Both
      // therefore learn the current members from their peers.
      roster.merge(members, index);
      mesh.setPeers(roster.addresses());
      mesh.suggestUrl(self.id, url);
    }
  }
  for (const { text, isPermanent } of survey.failures) {
    if (isPermanent) report(text);
  }
  return survey;
}
