/**
 * Warns of `KVORUM_*` variables that look like settings of a server, which reads none of them. They
 * are not applied, because that would change the data directory or the password of a running store.
 */
import { environmentName, type FlagSpec } from "./flags.ts";
import { GUARD_FLAGS } from "./empty_guards.ts";

const PASSWORD_FLAG = "auth-root-password-file";

/** The flags that other variables suggest, besides the variable that has a flag's own name. */
const ALIASES: Readonly<Record<string, readonly string[]>> = {
  [PASSWORD_FLAG]: ["root-password", "root-password-file", "auth-root-password"],
  "secure": ["root-password", "root-password-file"],
  "peer-secret-file": ["peer-secret"],
  "data-dir": ["data", "data-path"],
  "data": ["data-dir", "data-path"],
};

/** The flags without which a server may be open, or keep its data in another place. */
const REPORTED = [...GUARD_FLAGS, "data", "peers", "expected-cluster-id", "cors"];

/** A variable that is set in vain, and the flag that has its intended effect. */
export interface IgnoredVariable {
  readonly variable: string;
  readonly flag: string;
}

/**
 * Finds the variables that name such a flag of a command. A script may pass a variable on to its
 * flag, so a flag that is given explains its variable.
 *
 * @param isSet Whether a variable has a value.
 */
export function ignoredVariables(
  specs: readonly FlagSpec[],
  isGiven: (flag: string) => boolean,
  isSet: (variable: string) => boolean,
): IgnoredVariable[] {
  const candidates = specs.filter(({ name }) => REPORTED.includes(name))
    .flatMap(({ name: flag }) =>
      [flag, ...ALIASES[flag] ?? []].map((name) => ({ flag, variable: kvorumVariable(name) }))
    );
  return [...Map.groupBy(candidates, ({ variable }) => variable)]
    .filter(([variable, uses]) => isSet(variable) && !uses.some(({ flag }) => isGiven(flag)))
    .map(([, [first]]) => first);
}

/** The warning for such a variable. It never has the value. */
export function describeIgnored({ variable, flag }: IgnoredVariable): string {
  const advice = flag === PASSWORD_FLAG
    ? `--${flag}, with a file that holds the password`
    : `--${flag}`;
  return `${variable} is ignored: pass ${advice}`;
}

function kvorumVariable(flag: string): string {
  return environmentName(flag).replace(/^ETCD/, "KVORUM");
}
