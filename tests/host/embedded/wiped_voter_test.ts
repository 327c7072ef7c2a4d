import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { InProcessMember, KvorumError, memberList } from "../../../src/entries/embedded.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { PortNetwork } from "../../../src/testing/mod.ts";
import { until } from "../../support/until.ts";

const NAMES = ["a", "b", "c"];
const timing = { heartbeatIntervalMs: 20, electionTimeoutMs: 200 };

/** Three voters on message ports, as in a page. */
class Voters implements AsyncDisposable {
  readonly #network = new PortNetwork();
  readonly #disks = new Map(NAMES.map((name) => [name, new MemoryDisk()]));
  readonly running = new Map<string, InProcessMember>();

  async start(name: string, options = {}): Promise<InProcessMember> {
    const member = await InProcessMember.open({
      storage: memoryLogStore(this.#disks.get(name)!),
      name,
      members: NAMES.map((name) => ({ name })),
      clientUrls: [`http://${name}`],
      timing,
      onError() {},
      ...options,
    });
    this.running.set(name, member);
    this.#network.join(name, member);
    return member;
  }

  async stop(name: string): Promise<void> {
    await this.running.get(name)?.close();
    this.#network.leave(name);
  }

  /** Restarts a voter without its data, as after a user clears the site's storage. */
  async wipe(name: string, options = {}): Promise<InProcessMember> {
    await this.stop(name);
    this.#disks.set(name, new MemoryDisk());
    return await this.start(name, options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(NAMES.map((name) => this.stop(name)));
    this.#network.close();
  }
}

/** Waits until every member has applied the others' attributes, which include their storage IDs. */
async function untilStarted(voters: Voters): Promise<void> {
  for (const member of voters.running.values()) {
    await using client = member.connect();
    await until(async () =>
      (await memberList(client)).every(({ clientUrls }) => clientUrls.length > 0)
    );
  }
}

async function put(member: InProcessMember, key: string, deadlineMs = 10_000): Promise<void> {
  await using client = member.connect();
  await client.put(key, "1", { deadlineMs });
}

Deno.test("a voter that lost its data does not count toward the quorum", async () => {
  await using voters = new Voters();
  const [a, b, c] = await Promise.all(NAMES.map((name) => voters.start(name)));
  await put(b, "before");
  await untilStarted(voters);
  const wiped = await voters.wipe("c");
  assertEquals(wiped.status.memberId, c.status.memberId);
  await put(a, "two of three");
  await voters.stop("b");
  // One intact voter and the wiped one never form a majority.
  await assertRejects(() => put(a, "one of three", 1_000), KvorumError);
  assertEquals([wiped.status.leader, wiped.status.revision], [0n, 1]);
  const again = await voters.start("b");
  await put(again, "two again");
  assertEquals(wiped.status.leader, 0n);
});

Deno.test("a majority that loses its data at once stops", async () => {
  await using voters = new Voters();
  const [a] = await Promise.all(NAMES.map((name) => voters.start(name)));
  await put(a, "before");
  await untilStarted(voters);
  const wiped = await Promise.all(["b", "c"].map((name) => voters.wipe(name)));
  for (const { closed } of wiped) assertStringIncludes(`${await closed}`, "has lost its data");
  assert(a.status.revision > 1);
});
