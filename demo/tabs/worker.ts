/**
 * Runs one tab's member, carries out the page's commands, and sends the page its state. The name of
 * this worker is the member that the page prefers. `member.ts` forms the cluster.
 */
import { type InProcessMember, type MemberEvent, SessionLostError } from "@kvorum/kvorum/embedded";
import { openMember, takeName } from "./member.ts";
import { exchangeReports } from "./reports.ts";
import { holdLock, watchData, write } from "./shared_data.ts";
import { type Command, INITIAL_STATE, type MemberView, type TabState } from "./state.ts";

const DATA_LOST =
  "This member has lost its storage, for example because the site's data was cleared.";
/** The library's errors for that case. Their advice is for the operator of a server. */
const DATA_LOST_ERROR = /This member has lost its data|replace that member with an empty one/;

const tab = crypto.randomUUID();
const peers = new Set<string>();
let state = INITIAL_STATE;
let member: InProcessMember | null = null;
/** Ends this tab's wait for the lock, or its hold. */
let unlocking: AbortController | null = null;
/** Firefox closes a connection that no variable refers to, even if it has listeners. */
let database: IDBDatabase | null = null;

function update(change: Partial<TabState>): void {
  const next = { ...state, ...change };
  if (JSON.stringify(next) !== JSON.stringify(state)) postMessage(state = next);
}

function showError(error: Error): void {
  const lost = "This tab lost the lock, because it could not renew its lease with a majority.";
  update({ error: error instanceof SessionLostError ? lost : error.message });
}

/** The page explains a missing leader: it is the normal state of a tab that is alone. */
function showMemberError(error: Error): void {
  if (!error.message.startsWith("No leader is known")) showError(error);
}

/** Ends this worker, which frees its member's name for another tab. */
function stop({ message }: Error): void {
  const error = DATA_LOST_ERROR.test(message) ? DATA_LOST : message;
  update({ ...INITIAL_STATE, phase: "stopped", error });
  database?.close();
  close();
}

/** The member itself notices that its database is gone only at its next write. */
function stopWhenCleared(name: string): void {
  const request = indexedDB.open(`member-${name}`);
  request.onsuccess = () => {
    database = request.result;
    database.onclose = database.onversionchange = () => stop(new Error(DATA_LOST));
  };
}

function trackPeers(event: MemberEvent): void {
  if (event.type === "peerConnected") peers.add(`${event.peer}`);
  if (event.type === "peerDisconnected") peers.delete(`${event.peer}`);
}

/** An error describes the cluster as it was, so it goes when a tab opens, closes or is elected. */
function showMembers(members: readonly MemberView[]): void {
  const outline = (members: readonly MemberView[]) =>
    members.map(({ isOpen, report }) => [isOpen, report?.term]).join();
  update({ members, error: outline(members) === outline(state.members) ? state.error : "" });
}

async function start(): Promise<InProcessMember> {
  exchangeReports(() => {
    if (member === null) return null;
    const { role, term, memberId } = member.status;
    return [state.name, { tab, role, term, id: `${memberId}`, peers: [...peers] }];
  }, showMembers);
  const name = await takeName(self.name, () => update({ phase: "spare" }));
  update({ phase: "starting", name });
  member = await openMember(name, { onEvent: trackPeers, onError: showMemberError });
  stopWhenCleared(name);
  member.closed.then((failure) => failure && stop(failure));
  update({ phase: "running" });
  return member;
}

// Calls have no deadline, so that they wait for as long as too few tabs are open.
const connecting = start().then((member) => member.connect({ deadlineMs: Infinity }));
connecting.then((client) => watchData(client, (data) => update({ data }))).catch(stop);

async function takeLock(): Promise<void> {
  const { signal } = unlocking = new AbortController();
  update({ lock: "waiting" });
  try {
    const client = await connecting;
    await holdLock(
      client,
      { member: state.name, tab },
      signal,
      (hold) => update({ lock: "holding", hold }),
    );
  } catch (error) {
    if (error !== signal.reason) throw error;
  } finally {
    if (unlocking?.signal === signal) releaseLock();
  }
}

function releaseLock(): void {
  unlocking?.abort();
  unlocking = null;
  update({ lock: "none", hold: null });
}

/** A command that arrives while the tab starts waits for the member. */
async function carryOut(command: Command): Promise<void> {
  update({ error: "" });
  if (command.type === "unlock") return releaseLock();
  if (command.type === "lock") return unlocking === null ? await takeLock() : undefined;
  update({ pendingWrites: [...state.pendingWrites, command] });
  try {
    await write(await connecting, state.name, command);
  } finally {
    update({ pendingWrites: state.pendingWrites.filter((each) => each !== command) });
  }
}

onmessage = ({ data }: MessageEvent<Command>) => carryOut(data).catch(showError);
