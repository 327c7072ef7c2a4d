/**
 * Refuses variables that look like settings of a server, which reads none of them. They
 * are not applied, because that would change the data directory or the password of a running store.
 */
import { CommandError } from "../../base/command_error.ts";
import { environmentName, type FlagSpec } from "./flags.ts";

const PASSWORD_FLAG = "auth-root-password-file";

/** Wrappers of etcd read these, and enable authentication with them. */
const ETCD_PASSWORD_VARIABLES = ["ETCD_ROOT_PASSWORD", "ETCD_ROOT_PASSWORD_FILE"];

/** How to supply the value of a flag, if that is more than passing the flag. */
const ADVICE: Readonly<Record<string, string>> = {
  [PASSWORD_FLAG]: `pass --${PASSWORD_FLAG}, with a file that holds the password`,
};

/**
 * Checks the variables that name a guard of a command. A script may pass a variable on to its flag,
 * so a flag that is supplied explains its variable.
 *
 * Why not all flags: Kubernetes sets `KVORUM_PORT` for a service of that name.
 *
 * @param isSet Whether a variable has a value.
 * @throws {CommandError} which never has that value
 */
export function refuseIgnoredVariables(
  specs: readonly FlagSpec[],
  isSupplied: (flag: FlagSpec) => boolean,
  isSet: (variable: string) => boolean,
): void {
  const candidates = specs.filter(({ guard }) => guard)
    .flatMap((flag) => variablesLike(flag).map((variable) => ({ flag, variable })));
  for (const [variable, uses] of Map.groupBy(candidates, ({ variable }) => variable)) {
    if (!isSet(variable) || uses.some(({ flag }) => isSupplied(flag))) continue;
    const { name } = uses[0].flag;
    const remedy = ADVICE[name] ?? `pass --${name}`;
    throw new CommandError(`${variable} is not a setting of this command: ${remedy}, or unset it`);
  }
}

function variablesLike({ name, guard }: FlagSpec): string[] {
  const names = [name, ...guard?.aliases ?? []];
  const own = names.map((name) => environmentName(name).replace(/^ETCD/, "KVORUM"));
  return names.includes("root-password") ? [...own, ...ETCD_PASSWORD_VARIABLES] : own;
}
