// deno-lint-ignore no-import-prefix -- the client must load without an import map
import { Cron } from "npm:croner@11.2.3";
import { checkString } from "../../client/calls/arguments.ts";
import { withStrictSteps } from "./strict_steps.ts";

/**
 * Parses a crontab(5) expression.
 * @returns a function from a time to the next matching one, both in milliseconds since 1970
 * @throws {TypeError} if the expression or the time zone is invalid, or no date ever matches
 */
export function cronTimes(cron: string, timeZone?: string): (afterMs: number) => number {
  const fields = checkString(cron, "cron").trim().split(/\s+/);
  if (timeZone !== undefined) checkTimeZone(checkString(timeZone, "timeZone"));
  const isNickname = fields.length === 1 && fields[0].startsWith("@");
  let parsed: Cron;
  try {
    // Croner would take a text with a colon for a single date.
    if (fields.length !== 5 && !isNickname || cron.includes(":")) {
      throw new Error("expected 5 fields");
    }
    parsed = new Cron(fields.map(withStrictSteps).join(" "), {
      ...timeZone === undefined ? { utcOffset: 0 } : { timezone: timeZone },
      // As in crontab(5): day and weekday are alternatives unless one of them begins with `*`.
      domAndDow: !isNickname && (fields[2].startsWith("*") || fields[4].startsWith("*")),
    });
  } catch (cause) {
    throw new TypeError(
      `Invalid cron "${cron}" (${Object(cause).message}): ` +
        `use minute, hour, day, month and weekday, as in "0 3 * * MON-FRI", or a name like "@daily"`,
      { cause },
    );
  }
  const next = (afterMs: number): number => {
    const date = parsed.nextRun(new Date(afterMs));
    if (date === null) throw new TypeError(`Invalid cron "${cron}": it matches no date`);
    return date.getTime();
  };
  next(0);
  return next;
}

function checkTimeZone(timeZone: string): void {
  try {
    new Intl.DateTimeFormat("en", { timeZone });
  } catch (cause) {
    throw new TypeError(`Invalid timeZone "${timeZone}": use a name like "Europe/Berlin"`, {
      cause,
    });
  }
}
