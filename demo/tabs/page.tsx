/** Starts this tab's worker, and shows the state that it reports. */
import { render } from "preact";
import { joinResets } from "./reset.ts";
import { type Command, INITIAL_STATE, type TabState } from "./state.ts";
import { ClusterPanel } from "./view/cluster_panel.tsx";
import { CounterCard, ListCard } from "./view/data_cards.tsx";
import { LockCard } from "./view/lock_card.tsx";

const wanted = new URLSearchParams(location.search).get("member") ?? "";
const worker = new Worker("worker.js", { type: "module", name: wanted });
const send = (command: Command) => worker.postMessage(command);
const reset = joinResets(["a", "b", "c"], () => {
  worker.terminate();
  show(INITIAL_STATE);
});
let pendingWrites = 0;

function showFailure({ message }: { readonly message: string }): void {
  show({ ...INITIAL_STATE, phase: "stopped", error: message });
}

function show(state: TabState): void {
  pendingWrites = state.pendingWrites.length;
  const { name, phase, members } = state;
  // The address names the member, so that a reload requests the same one.
  const search = `?member=${name}`;
  if (name !== "" && location.search !== search) history.replaceState(null, "", search);
  const isLeader = members.some((each) => each.name === name && each.report?.role === "leader");
  document.title = `${name === "" ? "" : `${isLeader ? "Leader" : "Member"} ${name} · `}Kvorum`;
  render(
    <main class="tabs">
      <ClusterPanel state={state} onReset={() => reset().catch(showFailure)} />
      <fieldset class="shared" disabled={phase === "spare" || phase === "stopped"}>
        <CounterCard state={state} send={send} />
        <LockCard state={state} send={send} />
        <ListCard state={state} send={send} />
      </fieldset>
    </main>,
    document.getElementById("page")!,
  );
}

worker.onmessage = ({ data }: MessageEvent<TabState>) => show(data);
worker.onerror = ({ message = "Cannot load the worker." }) => showFailure({ message });
show(INITIAL_STATE);

// A write that waits for a majority exists only in this tab's worker.
addEventListener("beforeunload", (event) => {
  if (pendingWrites > 0) event.preventDefault();
});

// A page in the back/forward cache would keep its member's name without running the member.
addEventListener("pagehide", () => worker.terminate());
addEventListener("pageshow", (event) => {
  if ((event as PageTransitionEvent).persisted) location.reload();
});
