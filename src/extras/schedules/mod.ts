/**
 * Schedules, whose runs one process among several executes. They run on any client.
 *
 * @module
 */
import "../../base/dispose.ts";

export { type Run, schedule, type ScheduleOptions } from "./schedule.ts";
export type { MissedRuns } from "./timetable.ts";
