/** `kvorum help`, and the help pages of the commands that run a server. */
import { VERSION } from "../version.ts";
import { COMMAND_GROUPS, helpOf, unknownCommand } from "./cli/ctl.ts";
import { type CommandHelp, type FlagSections, formatHelp, formatList } from "./flags/help_page.ts";
import { SERVE_FLAG_SECTIONS } from "./flags/serve_flags.ts";
import { START_FLAGS } from "./flags/start_flags.ts";
import { GATEWAY_FLAGS } from "./serve/gateway.ts";
import { REPLICA_FLAGS } from "./serve/read_replica_flags.ts";

/** A command that `kvorum.ts` dispatches itself. */
interface ServerCommand extends CommandHelp {
  readonly sections: FlagSections;
}

/** The commands that run a server. */
export const SERVER_COMMANDS: readonly ServerCommand[] = [
  {
    name: "start",
    usage: "",
    help: "Run a local cluster for development",
    description: "Each member runs in its own process and listens on 127.0.0.1. Ctrl-C stops " +
      "the cluster; the next start reopens its data.",
    examples: [
      ["Three members, with clients on ports 2379, 2389 and 2399", "kvorum start"],
      ["One member that stores nothing on disk", "kvorum start --members 1 --storage memory"],
      ["TLS and authentication, with generated credentials", "kvorum start --secure"],
    ],
    sections: { Flags: START_FLAGS },
  },
  {
    name: "serve",
    usage: "",
    help: "Run one member of a cluster",
    description:
      "It takes etcd's flags and some of its own. Each can also be set by an environment variable " +
      "(--data-dir is ETCD_DATA_DIR) or in the YAML file named by --config-file. etcd flags that " +
      "are not listed here are ignored with a warning or rejected with a reason.",
    examples: [
      ["A single member on localhost:2379", "kvorum serve"],
      ["Bootstrap a cluster with TLS and authentication", "kvorum serve --secure"],
      [
        "Bootstrap member n1 of a three-member cluster",
        `kvorum serve --name n1 \\
  --listen-client-urls http://10.0.0.1:2379 --listen-peer-urls http://10.0.0.1:2380 \\
  --initial-advertise-peer-urls http://10.0.0.1:2380 \\
  --initial-cluster n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380`,
      ],
      ["Use an etcd configuration file", "kvorum serve --config-file etcd.yaml"],
    ],
    sections: SERVE_FLAG_SECTIONS,
  },
  {
    name: "replica",
    usage: "",
    help: "Run a read replica of a cluster",
    description: "A read replica keeps a live copy of the selected keys, serves reads and " +
      "watches from it, and forwards writes to the cluster. It does not vote.\n\n" +
      '"kvorum grpc-proxy start" is an alias, and both accept the flags of etcd\'s gRPC proxy.',
    examples: [
      ["Serve all keys on port 23790", "kvorum replica --endpoints http://10.0.0.1:2379"],
      ["Keep one prefix, cached on disk", "kvorum replica --select config/ --data-dir cache"],
    ],
    sections: { Flags: REPLICA_FLAGS },
  },
  {
    name: "gateway start",
    usage: "",
    help: "Forward TCP connections to the members of a cluster",
    description:
      "Gives local clients one stable address. Connections go to the endpoints in turn, " +
      "skipping those that are unreachable. TLS passes through.",
    examples: [[
      "Listen on port 23790",
      "kvorum gateway start --endpoints 10.0.0.1:2379,10.0.0.2:2379",
    ]],
    sections: { Flags: GATEWAY_FLAGS },
  },
];

const VERSION_COMMAND: ServerCommand = {
  name: "version",
  usage: "",
  help: "Print the version",
  examples: [["Print the version", "kvorum version"]],
  sections: {},
};

/**
 * The help page for a command or a group of commands; without words, the list of all commands.
 *
 * @throws {CommandError} if there is no such command
 */
export function helpFor(words: readonly string[]): string {
  if (words.length === 0) return overview();
  const name = words[0] === "grpc-proxy" ? "replica" : words[0];
  const command = [...SERVER_COMMANDS, VERSION_COMMAND].find((known) =>
    known.name.split(" ")[0] === name
  );
  const page = command === undefined ? helpOf(words) : formatHelp(command, command.sections);
  if (page === null) throw unknownCommand(words[0]);
  return page;
}

function overview(): string {
  const groups = { Servers: SERVER_COMMANDS, ...COMMAND_GROUPS };
  const lists = Object.entries<readonly CommandHelp[]>(groups).map(([heading, commands]) => {
    const all = heading === "Other" ? [...commands, VERSION_COMMAND] : commands;
    return `${heading}:\n${formatList(all.map(({ name, help }) => [name.padEnd(22), help]))}`;
  });
  return `kvorum ${VERSION}: a distributed key-value store with etcd's API, for the Web platform

Usage: kvorum COMMAND [arguments] [flags]

${lists.join("\n\n")}

Run "kvorum COMMAND --help" for a command's flags and examples.
`;
}
