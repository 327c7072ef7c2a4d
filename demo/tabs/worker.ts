/**
 * One tab's Raft member, which has the name of this worker. It runs in a worker because browsers
 * slow down the timers of a hidden page, and with them its heartbeats and elections.
 */
import { Live } from "@kvorum/kvorum";
import { InProcessMember } from "@kvorum/kvorum/embedded";
import { indexedDbLogStore } from "@kvorum/kvorum/storage/indexeddb";
import { linkTabs } from "./links.ts";

const NAMES = ["a", "b", "c"];

/** Sets the text of an element of the page. */
function show(id: string, text: string): void {
  postMessage({ id, text });
}

function showError({ message }: Error): void {
  show("error", message);
}

function showState(hasLeader: boolean, role: string): void {
  const waiting = "Waiting for other tabs: two of the three members must be open";
  show("state", !hasLeader ? waiting : role === "leader" ? "Leader" : "Follower");
}

async function main(name: string): Promise<void> {
  showState(false, "");
  // Every tab passes the same members. They have no URLs, because `linkTabs` connects them.
  const member = await InProcessMember.open({
    name,
    members: NAMES.map((name) => ({ name })),
    storage: indexedDbLogStore(`member-${name}`),
    onEvent: (event) => event.type === "leader" && showState(event.leader !== 0n, event.role),
    onError: showError,
  });
  linkTabs(member, name, NAMES);

  const client = member.connect();
  onmessage = () => client.increment("count").then(() => show("error", ""), showError);
  const count = await Live.follow(client, "count", (keys) => keys.get("count")?.text() ?? "0", {
    deadlineMs: Infinity,
  });
  count.subscribe(() => show("count", count.value));
  show("count", count.value);
}

main(self.name).catch(showError);
