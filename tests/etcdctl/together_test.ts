/** Interoperability of etcdctl with Kvorum's client, and of Kvorum with an etcd server. */
import { assertEquals } from "@std/assert";
import { connect, leaderOf, Leadership, Lock, Session } from "../../src/client/mod.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { Background } from "./background.ts";
import { etcdctl } from "./etcdctl.ts";
import { lacks } from "../support/programs.ts";

/** Short timeouts, so that a single member elects itself quickly. */
const QUICK = ["--storage", "memory", "--heartbeat-interval", "10", "--election-timeout", "50"];

Deno.test({
  name: "etcdctl and Kvorum's client share locks and elections",
  ignore: lacks("etcdctl"),
  async fn() {
    await using cluster = new LocalCluster(1, QUICK);
    await cluster.start();
    const [{ clientUrl }] = cluster.members;
    await excludeEachOther(clientUrl);
    await electTogether(clientUrl);
  },
});

Deno.test({
  name: "etcdctl make-mirror copies existing and new keys to etcd and back",
  ignore: lacks("etcd", "etcdctl"),
  async fn() {
    await using etcd = await LocalCluster.startEtcd();
    await using cluster = new LocalCluster(1, QUICK);
    await cluster.start();
    const [ours, theirs] = [cluster.members[0].clientUrl, etcd.clientUrl];
    const put = (...args: string[]) => etcdctl(ours, { args: ["put", ...args] });
    await put("m/a", "1");
    await put("other", "x");
    // Mirrors from Kvorum to etcd, and from etcd to another prefix in Kvorum.
    const mirror = ["make-mirror", "--prefix", "m/"];
    await using _there = new Background(ours, [...mirror, "--dest-prefix", "copy/", theirs]);
    await using _back = new Background(theirs, [
      "make-mirror",
      "--prefix=copy/",
      "--dest-prefix=back/",
      ours,
    ]);
    const get = { args: ["get", "", "--prefix"] };
    const has = async (url: string, text: string) => {
      while ((await etcdctl(url, get)).stdout !== text);
    };
    await has(theirs, "copy/a\n1\n");
    await put("m/b", "2");
    await etcdctl(ours, { args: ["del", "m/a"] });
    await has(theirs, "copy/b\n2\n");
    await has(ours, "back/b\n2\nm/b\n2\nother\nx\n");
  },
});

/** Checks that the locks of Kvorum's client and etcdctl exclude each other. */
async function excludeEachOther(url: string): Promise<void> {
  await using client = connect([url]);
  await using session = await Session.open(client);
  const queue = { prefix: "both/" };
  const waiting = async (count: number) => {
    while ((await client.range(queue)).count < count);
  };
  await using theirs = new Background(url, ["lock", "both"]);
  await theirs.lines(1);
  assertEquals(await Lock.tryAcquire(session, "both"), null);
  const ours = Lock.acquire(session, "both");
  await waiting(2);
  // A second etcdctl queues behind the client, and must wait for its release.
  await using last = new Background(url, ["lock", "both", "echo", "third"]);
  await waiting(3);
  theirs.interrupt();
  const lock = await ours;
  assertEquals([(await client.range(queue)).count, last.output], [2, ""]);
  await lock.release();
  await last.lines(1);
  assertEquals(last.output, "third\n");
}

/** Checks that Kvorum's client and etcdctl take part in the same election. */
async function electTogether(url: string): Promise<void> {
  await using client = connect([url]);
  await using session = await Session.open(client);
  const leader = async () => (await leaderOf(client, "boss"))?.text();
  await using ann = new Background(url, ["elect", "boss", "ann"]);
  await ann.lines(2);
  const ours = Leadership.campaign(session, "boss", "us");
  while ((await client.range({ prefix: "boss/" })).count < 2);
  assertEquals(await leader(), "ann");
  await using observer = new Background(url, ["elect", "-l", "boss"]);
  await observer.lines(2);
  ann.interrupt();
  const leadership = await ours;
  assertEquals(await leader(), "us");
  await observer.lines(4);
  assertEquals(observer.output.split("\n").filter((_, i) => i % 2 === 1), ["ann", "us"]);
  await leadership.resign();
}
