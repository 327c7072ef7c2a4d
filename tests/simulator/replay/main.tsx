/** A page that replays simulator runs. */
import { render, type VNode } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { ClusterPicture } from "../../../src/dashboard/picture/cluster_picture.tsx";
import { History } from "../../../src/dashboard/picture/history.ts";
import { Playhead } from "../../../src/dashboard/picture/playhead.ts";
import { runSeed, type SeedOptions, type SeedResult } from "./simulator.ts";
import { STORIES } from "./stories.ts";
import type { Scene } from "../../../src/dashboard/picture/scene.ts";

/** Playback speed at which millisecond latencies are visible. */
const SPEED = 0.25;
/** The greatest seed that the address can name: 15 digits are always a safe integer. */
const SEED_MAX = 999_999_999_999_999;

interface Run {
  readonly options: SeedOptions;
  readonly scene: Scene;
}

/** The run named in the URL fragment, such as `#98290`, or else the first story. */
function runOfAddress(): Run {
  const seed = Number(/^#(\d{1,15})$/.exec(location.hash)?.[1] ?? STORIES[0].options.seed);
  return begin(STORIES.find(({ options }) => options.seed === seed)?.options ?? { seed });
}

function begin(options: SeedOptions): Run {
  history.replaceState(null, "", `#${options.seed}`);
  const recorded = new History();
  const playhead = new Playhead(() => recorded.endMs);
  playhead.choose(0, performance.now(), SPEED);
  return { options, scene: { history: recorded, playhead } };
}

function ReplayPage(): VNode {
  const [run, setRun] = useState(runOfAddress);
  const [result, setResult] = useState<SeedResult | null>(null);
  const [problem, setProblem] = useState("");
  const [chosen, setChosen] = useState<string | null>(null);
  useEffect(() => {
    const follow = () => setRun(runOfAddress());
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  // Why: `useEffect` runs after the paint, which would show the last verdict under the new title.
  useLayoutEffect(() => {
    const ending = new AbortController();
    setResult(null);
    setProblem("");
    runSeed(run.options, run.scene.history, ending.signal).then(setResult, (error) => {
      if (!ending.signal.aborted) setProblem(String(error));
    });
    return () => ending.abort();
  }, [run]);
  const { seed } = run.options;
  const story = STORIES.find(({ options }) => options.seed === seed);
  return (
    <main class="replay">
      <ClusterPicture scene={run.scene} selected={chosen} onSelect={setChosen} isRecorded />
      <div class="side">
        <section class="stories" aria-labelledby="stories-title">
          <h2 id="stories-title">{story?.title ?? `Seed ${seed}`}</h2>
          <p>{story?.text ?? "Random faults, with every safety check enabled."}</p>
          <ul>
            {STORIES.map(({ title, options }) => (
              <li key={options.seed}>
                <button
                  type="button"
                  aria-pressed={options.seed === seed}
                  onClick={() => setRun(begin(options))}
                >
                  {title}
                </button>
              </li>
            ))}
          </ul>
          <SeedForm seed={seed} onRun={(seed) => setRun(begin({ seed }))} />
          <Verdict result={result} problem={problem} />
        </section>
      </div>
    </main>
  );
}

interface SeedFormProps {
  readonly seed: number;
  readonly onRun: (seed: number) => void;
}

function SeedForm({ seed, onRun }: SeedFormProps) {
  const [text, setText] = useState(`${seed}`);
  useLayoutEffect(() => setText(`${seed}`), [seed]);
  const run = (event: SubmitEvent) => {
    event.preventDefault();
    onRun(Number(text));
  };
  return (
    <form class="seed" onSubmit={run}>
      <label>
        Seed{" "}
        <input
          name="seed"
          type="number"
          min={0}
          max={SEED_MAX}
          step={1}
          required
          value={text}
          onInput={({ currentTarget }) => setText(currentTarget.value)}
        />
      </label>
      <button type="submit">Run</button>
      <button type="button" onClick={() => onRun(Math.floor(Math.random() * 1_000_000))}>
        Random seed
      </button>
    </form>
  );
}

interface VerdictProps {
  readonly result: SeedResult | null;
  readonly problem: string;
}

function Verdict({ result, problem }: VerdictProps) {
  if (problem !== "") return <p class="news failed" role="alert">{problem}</p>;
  if (result === null) return <p class="news waiting" role="status">Simulating…</p>;
  const { violation, simulatedMs, eventCount, command } = result;
  return (
    <div role="status">
      <p class={violation === null ? "news confirmed" : "news failed"}>
        {violation === null
          ? `All checks passed: ${(simulatedMs / 1000).toFixed(0)} simulated seconds, ${
            eventCount.toLocaleString("en")
          } events`
          : `Check failed: ${violation.text}`}
      </p>
      <p class="hint">
        Replay it in a terminal: <code>{command}</code>
      </p>
    </div>
  );
}

render(<ReplayPage />, document.getElementById("page")!);
