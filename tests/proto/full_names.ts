/** The full protobuf names of messages, derived from the names that their modules export. */
import * as auth from "../../src/proto/auth.ts";
import * as authCommand from "../../src/proto/auth_command.ts";
import * as cluster from "../../src/proto/cluster.ts";
import * as database from "../../src/proto/database.ts";
import * as election from "../../src/proto/election.ts";
import * as feed from "../../src/proto/feed.ts";
import * as header from "../../src/proto/header.ts";
import * as health from "../../src/proto/health.ts";
import * as history from "../../src/proto/history.ts";
import * as kv from "../../src/proto/kv.ts";
import * as kvConnect from "../../src/proto/kv_connect.ts";
import * as lease from "../../src/proto/lease.ts";
import * as lock from "../../src/proto/lock.ts";
import * as maintenance from "../../src/proto/maintenance.ts";
import * as rangeSample from "../../src/proto/job_sample.ts";
import * as rpc from "../../src/proto/rpc.ts";
import { MessageSchema } from "../../src/proto/schema.ts";
import * as watch from "../../src/proto/watch.ts";

const { Permission, Role, User, UserAddOptions } = auth;
const { Event, KeyValue } = kv;

/** The modules of each package. A later entry overrides an earlier one. */
const PACKAGES: readonly (readonly [name: string, ...modules: readonly object[]])[] = [
  ["etcdserverpb", auth, cluster, header, kv, lease, maintenance, watch],
  ["authpb", { Permission, Role, User, UserAddOptions }],
  ["mvccpb", { Event, KeyValue }],
  ["v3electionpb", election],
  ["v3lockpb", lock],
  ["grpc.health.v1", health],
  ["com.deno.kv.datapath", kvConnect],
  ["kvorum", authCommand, database, feed, history, rangeSample, rpc],
];

const NAMES = new Map<MessageSchema<object>, string>(
  PACKAGES.flatMap(([name, ...modules]) =>
    modules.flatMap((module) => Object.entries(module))
      .filter(([, value]) => value instanceof MessageSchema)
      .map(([exported, value]) => [value, `${name}.${exported}`] as const)
  ),
);

/** A message's full name, such as "etcdserverpb.PutRequest", or "" if no package above has it. */
export function fullNameOf(schema: MessageSchema<object>): string {
  return NAMES.get(schema) ?? "";
}
