import { CommandError } from "../../base/command_error.ts";
import { LEVEL, LEVEL_FIRST } from "../../base/level.ts";
import type { FlagValues } from "./flags.ts";
import { OWN, type ServeFlag } from "./serve_flag.ts";
import { parseInteger } from "./values.ts";

/** The flag that pins the feature level of a cluster or a serverless store. */
export const LEVEL_FLAG: ServeFlag = OWN.text(
  "feature-level",
  "Pin the feature level, which decides the features that the store offers and the " +
    "releases that can run it. The store is created at or raised to this level, and no " +
    "request raises it further. By default a new store gets the newest level.",
);

/**
 * Reads the flag, or returns undefined if it is empty.
 * @throws {CommandError}
 */
export function parseFeatureLevel(flags: FlagValues): number | undefined {
  const text = flags.get(LEVEL_FLAG.name);
  if (text === "") return undefined;
  const level = parseInteger(text);
  if (level !== null && level >= LEVEL_FIRST && level <= LEVEL) return level;
  throw new CommandError(
    `--feature-level must be an integer from ${LEVEL_FIRST} to ${LEVEL}: it is "${text}"`,
  );
}

/** The warning for a `--feature-level` below the store's level, which never decreases. */
export const PIN_TOO_LOW =
  "the store's feature level is already above --feature-level, so older releases may not open it";

/**
 * No command reads this variable, but users may set it because the client's variables look alike.
 */
export const IGNORED_LEVEL_VARIABLE = "KVORUM_FEATURE_LEVEL";
/** The warning for {@linkcode IGNORED_LEVEL_VARIABLE}. */
export const LEVEL_VARIABLE_IGNORED = `${IGNORED_LEVEL_VARIABLE} is ignored: pass --feature-level`;
