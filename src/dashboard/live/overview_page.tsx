/** The Overview page. Its first screen has the key figures, the members and the traffic. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { formatBytes } from "../../base/format_bytes.ts";
import type { PageProps } from "../page_props.ts";
import { NotesPanel } from "../picture/notes_panel.tsx";
import { type Scene, useShown } from "../picture/scene.ts";
import { Stage } from "../picture/stage.tsx";
import { Timeline } from "../picture/timeline.tsx";
import { formatCount, formatExact, formatMs } from "../ui/units.ts";
import type { ClusterReport, LiveCluster } from "./live_cluster.ts";
import { MemberTable } from "./member_table.tsx";
import { Plots } from "./plots.tsx";
import { TabReplicaPanel } from "./tab_replica.tsx";

/** The share of the quota above which its meter changes colour. */
const QUOTA_WARNING = 0.8;

/** The cluster's latest report. */
export function useReport(cluster: LiveCluster): ClusterReport {
  const [report, setReport] = useState(cluster.report);
  useEffect(() => cluster.subscribe(setReport), [cluster]);
  return report;
}

/** The state of the cluster, its metrics, and the history of its leaders. */
export function OverviewPage({ cluster, scene, tab }: PageProps): VNode {
  const report = useReport(cluster);
  const [selected, setSelected] = useState<string | null>(null);
  // With members missing, the picture would show a cluster without a leader.
  const isComplete = report.unpolled.length === 0;
  return (
    <main class="live">
      <Figures report={report} />
      <MemberTable members={report.members} unpolled={report.unpolled} selected={selected} />
      {isComplete
        ? (
          <>
            <div class="picture">
              <Stage scene={scene} selected={selected} onSelect={setSelected} />
            </div>
            <div class="side">
              <TabReplicaPanel tab={tab} />
              <Notes scene={scene} />
            </div>
            <Timeline scene={scene} isRecorded={false} />
          </>
        )
        : <TabReplicaPanel tab={tab} />}
      <Plots samples={report.samples} />
    </main>
  );
}

function Notes({ scene }: { readonly scene: Scene }): VNode {
  return <NotesPanel notes={scene.history.notes} atMs={useShown(scene).atMs} />;
}

function Figures({ report }: { readonly report: ClusterReport }): VNode {
  const { members, unpolled, samples } = report;
  const peers = members.filter(({ role }) => role !== "reader");
  const running = peers.filter(({ state }) => state === "running");
  const sample = samples.at(-1);
  const rates = [sample?.readsPerS, sample?.putsPerS, sample?.deletesPerS].filter((rate) =>
    typeof rate === "number"
  );
  // The latency of the latest writes, unless an outage has followed them.
  const timed = samples.findLast(({ writes, keys }) => writes.p99Ms !== null || keys === null);
  const latencyMs = timed?.writes.p99Ms ?? null;
  const keys = sample?.keys ?? null;
  // The member that is closest to its quota raises the alarm first.
  const shareOf = ({ dbBytes, quotaBytes }: typeof peers[number]) =>
    (dbBytes ?? 0) / (quotaBytes || Infinity);
  const [fullest] = running.toSorted((a, b) => shareOf(b) - shareOf(a));
  const [used, quota] = [fullest?.dbBytes ?? null, fullest?.quotaBytes ?? 0];
  return (
    <section aria-label="Key figures">
      <dl class="figures">
        {unpolled.length === 0
          ? <Figure name="Members up" value={`${running.length} of ${peers.length}`} />
          : <Figure name="Members" value={`${peers.length + unpolled.length}`} />}
        <Figure
          name="Operations per second"
          value={rates.length === 0 ? "–" : formatCount(rates.reduce((a, b) => a + b))}
        />
        <Figure name="Write latency, p99" value={latencyMs === null ? "–" : formatMs(latencyMs)} />
        <Figure name="Keys and Deno KV entries" value={keys === null ? "–" : formatExact(keys)} />
        <div>
          <dt>Storage quota</dt>
          <dd>
            {used === null ? "–" : formatBytes(used)}{" "}
            {used !== null && (
              <small>{quota === 0 ? "no quota" : `of ${formatBytes(quota)}`}</small>
            )}
            {used !== null && quota > 0 && (
              <meter
                value={used}
                max={quota}
                high={QUOTA_WARNING * quota}
                optimum={0}
                aria-label="Quota used"
              />
            )}
          </dd>
        </div>
      </dl>
    </section>
  );
}

function Figure({ name, value }: { readonly name: string; readonly value: string }): VNode {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{value}</dd>
    </div>
  );
}
