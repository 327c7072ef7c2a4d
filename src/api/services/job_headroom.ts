/**
 * Admits the writes that job workers mark (`proto/job_headroom.ts`) to a full store. A worker
 * cannot claim a job without a write, and a backlog that has filled the store shrinks only if
 * workers run.
 */
import type { Backend } from "../../backend/backend.ts";
import { MemberError } from "../../backend/errors.ts";
import { messageOf } from "../../base/error_message.ts";
import { clearAlarmCommand, raiseAlarmCommand } from "../../core/state_machine/own_commands.ts";
import type { Command } from "../../proto/command.ts";
import { reportsCondition } from "../../proto/conditions.ts";
import { Login } from "../../proto/login.ts";
import { type AlarmResponse, AlarmType } from "../../proto/maintenance.ts";
import { rpcError } from "../errors.ts";
import { reclaimSpaceOrThrow } from "../quota/quota.ts";

/** Holds the copy that a claim makes of the largest job, at the default `--max-request-bytes`. */
const HEADROOM_BYTES_MIN = 2_097_152;
/** A larger quota gets this share, since more writes in flight can overshoot it. */
const HEADROOM_SHARE = 1 / 16;
/**
 * Exceeds the time that a proposal is in flight, so that members stop undoing each other's disarm.
 */
const AFTER_DISARM_MS = 2_000;

/** When each backend last noticed that an alarm had been disarmed under one of its writes. */
const disarmedAtMs = new WeakMap<Backend, number>();

/** How far marked writes may take a store past its quota. */
export function headroomBytesOf(quotaBytes: number): number {
  return Math.max(HEADROOM_BYTES_MIN, HEADROOM_SHARE * quotaBytes);
}

/**
 * Proposes a write if it fits the quota and the headroom, even during a NOSPACE alarm.
 *
 * Why: the state machine of every release rejects puts during an alarm, and an exception there
 * would need a feature level. So the write travels between commands that clear the alarm and raise
 * it again, normally in one log entry. If the last is lost, the next write that exceeds the quota
 * raises it.
 *
 * @param propose Must propose synchronously.
 * @throws {RpcError} if the headroom is used up
 */
export async function proposeInHeadroom<T>(
  backend: Backend,
  costBytes: number,
  propose: () => Promise<T>,
): Promise<T> {
  const netBytes = costBytes - headroomBytesOf(backend.status().quotaBytes);
  if (!backend.hasSpaceFor(netBytes)) await reclaimHeadroom(backend, netBytes);
  const sinceDisarmMs = backend.clock.nowMs() - (disarmedAtMs.get(backend) ?? -Infinity);
  if (sinceDisarmMs < AFTER_DISARM_MS) return await propose();
  const members = backend.machine.alarms.get(AlarmType.NOSPACE).map(({ memberId }) => memberId);
  const clear = (id: bigint) => proposeOwn(backend, clearAlarmCommand(id, AlarmType.NOSPACE));
  const restored = members.map(async (id) => {
    if ((await clear(id))?.alarms.length !== 0) return;
    // An operator disarmed it while this write was in flight, and the write has raised it again.
    disarmedAtMs.set(backend, backend.clock.nowMs());
    await Promise.all(raised);
    await clear(id);
  });
  const written = propose();
  const raised = members.map((id) => proposeOwn(backend, raiseAlarmCommand(id, AlarmType.NOSPACE)));
  const [result] = await Promise.all([written, ...restored, ...raised]);
  return result;
}

/**
 * Admits a `Next`, which needs no mark. Returns null if it fits the quota. Otherwise the store
 * reacts as to any write that does not fit, and the promise resolves if the headroom has room.
 *
 * @param unknownBytes The most that it can add beyond `costBytes`. This never raises an alarm.
 */
export function reserveHeadroom(
  backend: Backend,
  costBytes: number,
  unknownBytes: number,
): Promise<void> | null {
  if (costBytes === 0 || backend.hasSpaceFor(costBytes)) return null;
  return reclaimSpaceOrThrow(backend, costBytes).catch(async (error) => {
    if (!reportsCondition(messageOf(error), "no space")) throw error;
    const netBytes = costBytes + unknownBytes - headroomBytesOf(backend.status().quotaBytes);
    if (!backend.hasSpaceFor(netBytes)) await reclaimHeadroom(backend, netBytes);
  });
}

/** The history of earlier claims can fill the headroom, and a full store may get no other write. */
async function reclaimHeadroom(backend: Backend, netBytes: number): Promise<void> {
  const { whenFull } = backend;
  if ("requireMemoryFor" in whenFull) {
    await whenFull.requireMemoryFor(netBytes);
    if (backend.hasSpaceFor(netBytes)) return;
    throw rpcError("no space");
  }
  await whenFull.makeSpaceFor(netBytes).catch((cause) => {
    // Its message would give the net size, which is usually negative.
    throw reportsCondition(messageOf(cause), "no space") ? rpcError("no space", { cause }) : cause;
  });
}

/** Null if the outcome is unknown. The client's write then fails for the same reason. */
async function proposeOwn(backend: Backend, command: Command): Promise<AlarmResponse | null> {
  try {
    const result = await backend.propose(command.kind, command.body, { login: Login.Internal });
    return result.reason === null ? result.response as AlarmResponse : null;
  } catch (error) {
    if (error instanceof MemberError) return null;
    throw error;
  }
}
