import { assertRejects } from "@std/assert";
import { connect, memberAdd, memberList } from "../../../../src/client/mod.ts";
import { clusterIdOf } from "../../../../src/backend/member/membership/member_id.ts";
import { openFrame } from "../../../../src/net/peer/frame.ts";
import { decodeHello, encodeHello, NONCE_BYTES } from "../../../../src/net/peer/hello.ts";
import { LocalCluster } from "../../../support/local_cluster.ts";
import { storageIdentityOf } from "../../../net/peer/messages.ts";
import { RawPeer } from "../../../net/peer/raw_peer.ts";

Deno.test("kvorum serve rejects peers that cannot prove their membership", async (t) => {
  await using cluster = new LocalCluster(3, ["--storage", "memory"]);
  await cluster.start();
  // Another member could confirm a new member before the first one has applied the change.
  await using client = connect(cluster.members[0].clientUrl);
  const members = (await memberList(client)).toSorted((a, b) => a.name < b.name ? -1 : 1);
  const clusterId = await clusterIdOf(members.map(({ id }) => id));
  const [first, second] = members;
  const portOf = (i: number) => Number(new URL(cluster.peerUrls[i]).port);

  /** Asserts that the first member rejects a peer that claims to be `memberId`. */
  const assertRejected = async (
    reason: string,
    memberId: bigint,
    instance = storageIdentityOf(1n),
  ) => {
    const peer = await RawPeer.connect(portOf(0));
    const handshake = () =>
      peer.handshake(memberId, first.id, { clusterId, memberId, storageIdentity: instance });
    await assertRejects(handshake, Error, reason);
    peer.close();
  };

  await t.step("an unknown member ID", () => assertRejected("is unknown", 7n));

  await t.step("the ID of a member that has not started yet", async () => {
    const { id } = await memberAdd(client, ["http://127.0.0.1:1"], { learner: true });
    await assertRejected("has not been reached yet at http://", id);
  });

  await t.step("the ID of a voter", () => assertRejected("lost its data", second.id));

  await t.step("the ID and the public identity of a voter", async () => {
    const peer = await RawPeer.connect(portOf(1));
    const identity = { clusterId, memberId: 7n, storageIdentity: storageIdentityOf(1n) };
    await peer.sendFrame(2, encodeHello(identity, second.id, new Uint8Array(NONCE_BYTES)));
    const { version, body } = openFrame(await peer.readFrame());
    const { instanceId: id, publicKey } = decodeHello(version, body);
    peer.close();
    await assertRejected("invalid proof", second.id, { ...storageIdentityOf(1n), id, publicKey });
  });

  await t.step("an unknown member ID while there is no leader", async () => {
    const [alone, ...others] = cluster.members;
    const linesBefore = alone.lines.length;
    await Promise.all(others.map((member) => member.end("SIGKILL")));
    await alone.line("has no leader", linesBefore);
    await assertRejected("is unknown", 7n);
  });
});
