import { messageOf } from "../../../base/error_message.ts";
import { reportsHostCondition } from "../../../proto/conditions.ts";
import { authDisable, authEnable, authStatus, Roles, Users } from "../../../client/mod.ts";
import type { Command, Invocation } from "../command.ts";

async function enable(invocation: Invocation): Promise<number> {
  const { wait } = invocation;
  const client = invocation.client();
  try {
    await authEnable(client, wait);
  } catch (error) {
    // Like etcdctl, create the root role and grant it to the root user.
    if (!reportsHostCondition(messageOf(error), "no root role")) throw error;
    await new Roles(client).add("root", wait).catch((error) => {
      if (!reportsHostCondition(messageOf(error), "role exists")) throw error;
    });
    await new Users(client).grant("root", "root", wait);
    await authEnable(client, wait);
  }
  return invocation.done("Authentication Enabled", { enabled: true });
}

async function disable(invocation: Invocation): Promise<number> {
  await authDisable(invocation.client(), invocation.wait);
  return invocation.done("Authentication Disabled", { enabled: false });
}

async function status(invocation: Invocation): Promise<number> {
  const { isEnabled, revision } = await authStatus(invocation.client(), invocation.wait);
  const text = `Authentication Status: ${isEnabled}\nAuthRevision: ${revision}`;
  return invocation.done(text, { enabled: isEnabled, authRevision: revision });
}

/** `kvorum auth`. */
export const AUTH_COMMANDS: readonly Command[] = [
  {
    name: "auth enable",
    usage: "",
    help: "Enable authentication",
    description: "Requires a user named root, which is granted the root role if it lacks it.",
    examples: [[
      "Create the root user, then enable authentication",
      "kvorum user add root\nkvorum auth enable",
    ]],
    run: enable,
  },
  {
    name: "auth disable",
    usage: "",
    help: "Disable authentication",
    examples: [["Give every client full access", "kvorum auth disable --user root"]],
    run: disable,
  },
  {
    name: "auth status",
    usage: "",
    help: "Show whether authentication is enabled",
    examples: [["Show the status", "kvorum auth status"]],
    run: status,
  },
];
