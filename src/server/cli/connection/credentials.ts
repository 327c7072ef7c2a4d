import type { Credentials } from "../../../client/mod.ts";
import { CommandError } from "../../../base/command_error.ts";
import { type FlagSpec, type FlagValues, textFlag } from "../../flags/flags.ts";
import type { Terminal } from "../io/terminal.ts";
import { EncodingError } from "../../../platform/text_file.ts";

/** The login flags, as in etcdctl. */
export const CREDENTIAL_FLAGS: readonly FlagSpec[] = [
  textFlag(
    "user",
    "Log in as NAME or NAME:PASSWORD. A missing password is read from a pipe, or prompted for.",
  ),
  textFlag(
    "password",
    "Password of --user. Prefer KVORUM_PASSWORD: other users can see flags in the process list.",
  ),
].map((spec) => ({ ...spec, mayBeEmpty: true }));

/**
 * The credentials that the flags give. A missing password is piped in or typed.
 *
 * @param readsInput Whether standard input carries the command's data, and so no password.
 */
export async function credentialsOf(
  flags: FlagValues,
  terminal: Terminal,
  readsInput: boolean,
): Promise<Credentials> {
  const [user, password] = [flags.get("user"), flags.get("password")];
  if (user === "") return {};
  if (password !== "") return { user, password };
  return await parseUserPassword(
    user,
    async () =>
      (readsInput ? null : terminal.readPipedLine()) ?? await terminal.promptPassword("Password: "),
  );
}

/** Parses `NAME:PASSWORD`, or `NAME` with the password from `prompt`. */
export async function parseUserPassword(
  text: string,
  prompt: () => Promise<string>,
): Promise<{ readonly user: string; readonly password: string }> {
  const colon = text.indexOf(":");
  if (colon < 0) return { user: text, password: await prompt() };
  return { user: text.slice(0, colon), password: text.slice(colon + 1) };
}

/** A new password: a line of piped input, or else typed twice. */
export async function promptNewPassword(name: string, terminal: Terminal): Promise<string> {
  const piped = terminal.readPipedLine();
  const password = piped ?? await terminal.promptPassword(`Password of ${name}: `);
  if (password === "") throw new CommandError("The password is empty");
  checkNewPassword(password);
  if (piped !== null) return password;
  const again = await terminal.promptPassword(`Type password of ${name} again for confirmation: `);
  if (again !== password) throw new CommandError("The passwords do not match");
  return password;
}

/**
 * Returns a password that is about to be stored.
 *
 * Safety: a login replaces bytes that are not UTF-8 with U+FFFD, because stored passwords have that
 * character. A new password with it would accept other passwords too.
 *
 * @throws {EncodingError} if the password is not UTF-8 text
 * @throws {CommandError} if it has a carriage return, which the user would never type at a login
 */
export function checkNewPassword(password: string): string {
  if (/[\0\uFFFD]/.test(password)) throw new EncodingError("the password");
  if (!password.includes("\r")) return password;
  throw new CommandError("The password has a carriage return: end its line with LF or CRLF");
}
