/** The client, with the extras that programs import beside it. */
export * from "../client/mod.ts";

// Each of these has an entry point of its own, under which the manual lists it.
export * from "../extras/jobs/mod.ts";
export * from "../extras/rate_limits/mod.ts";
export * from "../extras/schedules/mod.ts";
