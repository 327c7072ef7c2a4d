/**
 * Rate limits that several processes share. They run on any client.
 *
 * @module
 */
import "../../base/dispose.ts";

export { type Permit, rateLimit, type RateOptions, type TimedPermit } from "./rate_limit.ts";
