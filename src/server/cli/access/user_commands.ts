import { Roles, Users } from "../../../client/mod.ts";
import { CommandError } from "../../../base/command_error.ts";
import { booleanFlag, type FlagSpec, textFlag } from "../../flags/flags.ts";
import type { Command, Invocation } from "../command.ts";
import {
  checkNewPassword,
  parseUserPassword,
  promptNewPassword,
} from "../connection/credentials.ts";
import { roleToJson, roleToText } from "./role_commands.ts";
import { readInput } from "../io/bounded_input.ts";
import { decodeTextFile } from "../../../platform/text_file.ts";

const INTERACTIVE: FlagSpec = booleanFlag(
  "interactive",
  "Prompt for the password unless it is piped. If false, always read it from standard input.",
  true,
);

async function add(invocation: Invocation): Promise<number> {
  const { args: [text], flags, wait } = invocation;
  const given = flags.get("new-user-password");
  const isWithout = flags.boolean("no-password");
  const { user, password } = isWithout || given !== ""
    ? { user: text, password: isWithout ? null : given }
    : await parseUserPassword(text, () => newPassword(invocation, text));
  if (password === "") {
    throw new CommandError("The password is empty: give one, or use --no-password for none");
  }
  await new Users(invocation.client()).add(user, password, wait);
  return invocation.done(`User ${user} created`, { created: user });
}

async function remove(invocation: Invocation): Promise<number> {
  const { args: [user], wait } = invocation;
  await new Users(invocation.client()).remove(user, wait);
  return invocation.done(`User ${user} deleted`, { deleted: user });
}

async function get(invocation: Invocation): Promise<number> {
  const { args: [user], flags, wait } = invocation;
  const client = invocation.client();
  const roles = await new Users(client).roles(user, wait);
  if (flags.boolean("detail")) {
    const all = new Roles(client);
    const permissions = await Promise.all(roles.map((role) => all.permissions(role, wait)));
    const text = roles.map((role, i) => `\n\n${roleToText(role, permissions[i])}`).join("");
    const json = roles.map((role, i) => roleToJson(role, permissions[i]));
    return invocation.done(`User: ${user}${text}`, { user, roles: json });
  }
  const text = `User: ${user}\nRoles:${roles.map((role) => ` ${role}`).join("")}`;
  return invocation.done(text, { user, roles });
}

async function list(invocation: Invocation): Promise<number> {
  return invocation.doneList("users", await new Users(invocation.client()).list(invocation.wait));
}

async function changePassword(invocation: Invocation): Promise<number> {
  const { args: [user], wait } = invocation;
  const users = new Users(invocation.client());
  await users.setPassword(user, await newPassword(invocation, user), wait);
  return invocation.done("Password updated", { updated: user });
}

async function grantRole(invocation: Invocation): Promise<number> {
  const { args: [user, role], wait } = invocation;
  await new Users(invocation.client()).grant(user, role, wait);
  return invocation.done(`Role ${role} is granted to user ${user}`, { user, granted: role });
}

async function revokeRole(invocation: Invocation): Promise<number> {
  const { args: [user, role], wait } = invocation;
  await new Users(invocation.client()).revoke(user, role, wait);
  return invocation.done(`Role ${role} is revoked from user ${user}`, { user, revoked: role });
}

/** Reads a new password from a prompt or from standard input. */
async function newPassword({ flags, terminal }: Invocation, user: string): Promise<string> {
  if (flags.boolean("interactive")) return await promptNewPassword(user, terminal);
  const [line] = decodeTextFile(await readInput(terminal.input), "the password").split(/\r?\n/);
  if (line === "") {
    throw new CommandError("The first line of standard input is empty: expected the password");
  }
  return checkNewPassword(line);
}

/** `kvorum user`. */
export const USER_COMMANDS: readonly Command[] = [
  {
    name: "user add",
    usage: "NAME[:PASSWORD]",
    help: "Add a user",
    examples: [
      ["Prompt for the password", "kvorum user add ann"],
      ["Read the password from a file", "kvorum user add ann < password.txt"],
      [
        "Add a user who authenticates with a client certificate",
        "kvorum user add backup --no-password",
      ],
    ],
    flags: [
      INTERACTIVE,
      textFlag("new-user-password", "Password of the new user."),
      booleanFlag(
        "no-password",
        "Create the user without a password, for client certificate authentication.",
      ),
    ],
    run: add,
  },
  {
    name: "user delete",
    usage: "NAME",
    help: "Delete a user",
    examples: [["Delete a user", "kvorum user delete ann"]],
    run: remove,
  },
  {
    name: "user get",
    usage: "NAME",
    help: "Show a user's roles",
    examples: [["Show roles and permissions", "kvorum user get ann --detail"]],
    flags: [booleanFlag("detail", "Also show each role's permissions.")],
    run: get,
  },
  {
    name: "user list",
    usage: "",
    help: "List users",
    examples: [["List users", "kvorum user list"]],
    run: list,
  },
  {
    name: "user passwd",
    usage: "NAME",
    help: "Change a user's password",
    examples: [["Prompt for the new password", "kvorum user passwd ann"]],
    flags: [INTERACTIVE],
    run: changePassword,
  },
  {
    name: "user grant-role",
    usage: "NAME ROLE",
    help: "Grant a role to a user",
    examples: [["Grant the role app to ann", "kvorum user grant-role ann app"]],
    run: grantRole,
  },
  {
    name: "user revoke-role",
    usage: "NAME ROLE",
    help: "Revoke a role from a user",
    examples: [["Revoke the role app from ann", "kvorum user revoke-role ann app"]],
    run: revokeRole,
  },
];
