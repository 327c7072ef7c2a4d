import { ReadReplica } from "@kvorum/kvorum/read-replica";
import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import type { Playground } from "../playground.ts";
import { ReplicaLink } from "../replica_link.ts";
import { firstClick } from "./first_click.ts";
import { type Reading, ReplicaPicture } from "./replica_picture.tsx";

const KEY = "visits";
const READ_INTERVAL_MS = 250;

export interface ReplicaLessonProps {
  readonly playground: Playground;
  /** Called when the replica has caught up with a change that it missed. */
  readonly onDone: () => void;
}

/**
 * Runs a read replica while it is shown. `openBrowserReplica` runs the same replica in a worker,
 * but needs URLs, which these members do not have.
 */
export function ReplicaLesson({ playground, onDone }: ReplicaLessonProps): VNode {
  const link = useMemo(() => new ReplicaLink(playground), [playground]);
  const [reading, setReading] = useState<Reading | null>(null);
  const [isCut, setCut] = useState(false);
  const [written, setWritten] = useState<number | null>(null);
  const [problem, setProblem] = useState("");
  const report = ({ message }: Error) => setProblem(message);
  useEffect(() => {
    const stop = new AbortController();
    keepReading(link, setReading, stop.signal).catch(report);
    return () => stop.abort();
  }, [link]);
  const hasCaughtUp = written !== null && reading?.count === written;
  useEffect(() => {
    if (hasCaughtUp) onDone();
  }, [hasCaughtUp]);
  const toggle = () => {
    link.setCut(!isCut);
    setCut(!isCut);
  };
  const change = async () => {
    setProblem("");
    const client = playground.client(playground.running[0] ?? playground.names[0]);
    const count = (written ?? reading?.count ?? 0) + 1;
    await client.put(KEY, `${count}`);
    setWritten(count);
  };
  return (
    <>
      <ReplicaPicture
        name={KEY}
        clusterCount={written ?? reading?.count ?? null}
        reading={reading}
        isCut={isCut}
      />
      {problem !== "" && <p class="news failed">{problem}</p>}
      {!hasCaughtUp && (
        <div class="actions">
          <button type="button" disabled={reading === null} onClick={firstClick(toggle)}>
            {isCut ? "Reconnect" : "Cut it off"}
          </button>
          <button type="button" disabled={!isCut} onClick={() => change().catch(report)}>
            Change the key
          </button>
        </div>
      )}
    </>
  );
}

/** Reads the key again and again instead of watching it, to show that reads work offline. */
async function keepReading(
  link: ReplicaLink,
  onReading: (reading: Reading) => void,
  signal: AbortSignal,
): Promise<void> {
  const replica = await ReadReplica.open({ endpoints: link.dial, select: KEY, signal });
  try {
    while (!signal.aborted) {
      const kv = await replica.client.get(KEY, { serializable: true });
      onReading({ count: Number(kv?.text()) || 0, isLive: replica.status.state === "live" });
      await new Promise((resolve) => setTimeout(resolve, READ_INTERVAL_MS));
    }
  } finally {
    await replica.close();
  }
}
