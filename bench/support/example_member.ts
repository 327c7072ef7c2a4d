/** A member of the README's cluster. It takes the flags with which `LocalCluster` starts it. */
import { InProcessMember } from "@kvorum/kvorum/embedded";
import { openDenoKvLogStore } from "@kvorum/kvorum/storage/deno-kv";
import { flag } from "../../tools/program.ts";
import { listen, serveClients } from "./flagged_member.ts";

const directory = flag("data-dir", "");
await Deno.mkdir(directory, { recursive: true });
const member = await InProcessMember.open({
  name: flag("name", ""),
  storage: await openDenoKvLogStore(`${directory}/member.kv`),
  peerUrls: [flag("initial-advertise-peer-urls", "")],
  peers: flag("initial-cluster", "").split(",").map((pair) => pair.split("=")[1]),
  peerSecret: "the secret of the embedded benchmark",
  rootPassword: flag("root-password", ""),
  maintenance: { quotaBytes: 64 * 2 ** 20 },
});
listen("listen-peer-urls", member.fetch);
await member.ready;
serveClients(member.fetch);
