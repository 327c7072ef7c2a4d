import { formatId } from "../../../base/ids.ts";
import { localMemberList } from "../../../client/admin/cluster.ts";
import {
  KvorumError,
  type Member,
  memberAdd,
  memberList,
  memberPromote,
  memberRemove,
  memberUpdate,
} from "../../../client/mod.ts";
import { CommandError } from "../../../base/command_error.ts";
import { booleanFlag, textFlag } from "../../flags/flags.ts";
import type { Command, Invocation } from "../command.ts";
import { parseId } from "../command_line.ts";
import type { Json } from "../io/output.ts";

const PEER_URLS = textFlag("peer-urls", "Comma-separated peer URLs of the member.");

async function list(invocation: Invocation): Promise<number> {
  const client = invocation.client();
  try {
    show(invocation, await memberList(client, invocation.wait));
    return 0;
  } catch (error) {
    const isOutage = error instanceof KvorumError && error.code === "DEADLINE_EXCEEDED";
    if (!isOutage || client.status.state !== "connected") throw error;
  }
  show(invocation, await localMemberList(client, invocation.wait));
  invocation.terminal.printError("kvorum: no quorum confirmed this list, so it may be out of date");
  return 1;
}

async function add(invocation: Invocation): Promise<number> {
  const { args: [name], flags, wait } = invocation;
  const learner = flags.boolean("learner");
  const client = invocation.client();
  // Why first: a cluster of one has no quorum from the addition until the new member starts.
  const before = await memberList(client, wait);
  const { id, peerUrls } = await memberAdd(client, peerUrlsOf(invocation), { ...wait, learner });
  if (invocation.isJson) {
    invocation.printJson({ id: formatId(id), peerUrls, isLearner: learner });
    return 0;
  }
  const members = [...before, { id, name: "", peerUrls }];
  const cluster = members.flatMap((member) =>
    member.peerUrls.map((url) => `${member.id === id ? name ?? "NAME" : member.name}=${url}`)
  );
  const urls = peerUrls.join();
  invocation.print(`Member ${formatId(id)} added. Start it with:`);
  invocation.print(
    `  kvorum serve --name ${name ?? "NAME"} --initial-cluster-state existing ` +
      `--listen-peer-urls ${urls} --initial-advertise-peer-urls ${urls} ` +
      `--initial-cluster ${cluster.join()}`,
  );
  return 0;
}

async function remove(invocation: Invocation): Promise<number> {
  const id = parseId("member", invocation.args[0]);
  await memberRemove(invocation.client(), id, invocation.wait);
  return done(invocation, id, "removed");
}

async function update(invocation: Invocation): Promise<number> {
  const id = parseId("member", invocation.args[0]);
  await memberUpdate(invocation.client(), id, peerUrlsOf(invocation), invocation.wait);
  return done(invocation, id, "updated");
}

async function promote(invocation: Invocation): Promise<number> {
  const id = parseId("member", invocation.args[0]);
  await memberPromote(invocation.client(), id, invocation.wait);
  return done(invocation, id, "promoted");
}

function done(invocation: Invocation, id: bigint, what: string): number {
  return invocation.done(`Member ${formatId(id)} ${what}`, { [what]: formatId(id) });
}

function peerUrlsOf({ flags }: Invocation): string[] {
  const urls = flags.get("peer-urls").split(",").filter((url) => url !== "");
  if (urls.length > 0) return urls;
  throw new CommandError("--peer-urls is missing: add --peer-urls http://host:2380");
}

function show(invocation: Invocation, members: readonly Member[]): void {
  if (invocation.isJson) return invocation.printJson({ members: members.map(memberToJson) });
  invocation.printTable(
    ["ID", "STATUS", "NAME", "PEERS", "CLIENTS", "LEARNER"],
    members.map(({ id, name, peerUrls, clientUrls, isLearner }) => [
      formatId(id),
      name === "" ? { text: "unstarted", style: "yellow" } : "started",
      name,
      peerUrls.join(","),
      clientUrls.join(","),
      String(isLearner),
    ]),
  );
}

function memberToJson({ id, name, peerUrls, clientUrls, isLearner }: Member): Json {
  return { id: formatId(id), name, peerUrls, clientUrls, isLearner };
}

/** `kvorum member`. */
export const MEMBER_COMMANDS: readonly Command[] = [
  {
    name: "member list",
    usage: "",
    help: "List the members",
    description: "Without a quorum, prints the list that the endpoint last knew and exits with 1.",
    examples: [["List IDs, names and URLs", "kvorum member list"]],
    run: list,
  },
  {
    name: "member add",
    usage: "[NAME]",
    help: "Add a member and print its start command",
    description: "A voting member counts toward the quorum as soon as it is added, before it " +
      "starts. A learner does not.",
    examples: [[
      "Add a learner, to be promoted once it has caught up",
      "kvorum member add n4 --peer-urls http://10.0.0.4:2380 --learner",
    ]],
    flags: [PEER_URLS, booleanFlag("learner", "Add it as a non-voting learner.")],
    run: add,
  },
  {
    name: "member remove",
    usage: "ID",
    help: "Remove a member permanently",
    examples: [[
      'Remove a member by the ID from "member list"',
      "kvorum member remove 8e9e05c52164694d",
    ]],
    run: remove,
  },
  {
    name: "member update",
    usage: "ID",
    help: "Change a member's peer URLs",
    examples: [[
      "Move a member to a new address",
      "kvorum member update 8e9e05c52164694d --peer-urls http://10.0.0.9:2380",
    ]],
    flags: [PEER_URLS],
    run: update,
  },
  {
    name: "member promote",
    usage: "ID",
    help: "Promote a learner to a voting member",
    examples: [["Promote a learner that has caught up", "kvorum member promote 8e9e05c52164694d"]],
    run: promote,
  },
];
