import { assertEquals } from "@std/assert";
import { PastKeys } from "../../demo/playground/past_keys.ts";
import { connect } from "../../src/client/mod.ts";
import { LocalMember } from "../support/local_member.ts";
import { MultiplexServer } from "../support/multiplex_server.ts";

Deno.test("PastKeys keeps a stopped member's revision, and still follows the others", async () => {
  using server = new MultiplexServer({ backend: new LocalMember() });
  await using client = connect(() => server.connect());
  const past = new PastKeys();
  const { revision: stopped } = await client.put("k", "old");
  for (let count = 0; count < 510; count++) {
    const { revision } = await client.put("k", `${count}`);
    await past.load([stopped, revision], client);
    assertEquals(past.at(revision)?.values.get("k"), `${count}`);
  }
  assertEquals(past.at(stopped)?.values.get("k"), "old");
  assertEquals(past.at(stopped + 1)?.revision, stopped, "the oldest unused revision is evicted");
});

Deno.test("PastKeys reads the other revisions if one is compacted", async () => {
  using server = new MultiplexServer({ backend: new LocalMember() });
  await using client = connect(() => server.connect());
  const past = new PastKeys();
  const { revision: compacted } = await client.put("k", "old");
  const { revision } = await client.put("k", "new");
  await client.compact(revision);
  await past.load([compacted, revision], client);
  assertEquals([past.at(compacted), past.at(revision)?.values.get("k")], [null, "new"]);
});
