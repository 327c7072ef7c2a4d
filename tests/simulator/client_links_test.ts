import { assertEquals } from "@std/assert";
import { connect, Live, lock } from "../../src/client/mod.ts";
import { take } from "../client/transport_suite.ts";
import { LINKS } from "../support/link_grid.ts";
import { sized } from "../support/size.ts";
import { assertPasses, suiteSeeds } from "../sweep/simulator.ts";
import { CLIENT_LINKS, fill, readOverLink, TRICKLE } from "./endurance/client_links.ts";
import { Rig } from "./endurance/rig.ts";

Deno.test(
  "A reader uses each link of the grid, and keeps its deadlines and its lock",
  async () => {
    await assertPasses(CLIENT_LINKS, suiteSeeds(sized(6, 80)));
  },
);

for (const locking of ["no lock", "lock first", "lock, then reconnect", "lock halfway"]) {
  Deno.test(`A reader survives the collapse of its link: ${locking}`, async () => {
    const reading = { reader: "one watch", valueBytes: 100_000, lockDelayMs: 200 };
    await readOverLink(new Rig(1), { link: LINKS.collapse, locking, ...reading });
  });
}

Deno.test("A value of 100 kB crosses 160 kbit/s in both directions on one connection", async () => {
  const rig = new Rig(1);
  await rig.start();
  const client = rig.connect(TRICKLE);
  let lossCount = 0;
  client.status.addEventListener("lost", () => lossCount++);
  const { revision } = await rig.finish("a put", 8_000, client.put("k", new Uint8Array(100_000)));
  const watch = client.watch("k", { startRevision: revision });
  const [{ events }] = await rig.finish("the event", 8_000, take(watch, 1));
  const { value } = await rig.finish("a get", 8_000, client.get("k"));
  assertEquals([events[0].kv.value.length, value.length, lossCount], [100_000, 100_000, 0]);
  await rig.close();
});

Deno.test("Messages grow in both directions once a link has proved fast", async () => {
  const rig = new Rig(1);
  await rig.start();
  const { endpoints: [dial], ...options } = rig.routeOver(LINKS.regions);
  const channel = dial();
  const largest = { sent: 0, received: 0 };
  const note = (direction, message) => {
    largest[direction] = Math.max(largest[direction], message.length);
    return message;
  };
  const client = connect(() => ({
    start: (handler) =>
      channel.start({ ...handler, onMessage: (it) => handler.onMessage(note("received", it)) }),
    send: (message) => channel.send(note("sent", message)),
    close: (code, reason) => channel.close(code, reason),
  }), options);
  for (const byteLength of [32_768, 131_072]) {
    await rig.finish("a put", 2_000, client.put("k", new Uint8Array(200_000)));
    await rig.finish("a get", 2_000, client.get("k"));
    assertEquals(largest, { sent: byteLength, received: byteLength });
  }
  await rig.close();
});

for (const link of [LINKS.phone, LINKS.collapse]) {
  Deno.test(`Twenty views load together, and their client keeps its lock: ${link.name}`, async () => {
    const rig = new Rig(1);
    await rig.start();
    await rig.finish("the data", 60_000, fill(rig.connect(), 400, 5_000));
    const client = rig.connect(link);
    const sizeOf = async (i) => {
      await using view = await Live.follow(client, { prefix: `data/${i % 10}` }, (it) => it.size);
      return view.value;
    };
    const loading = lock(client, "editor", () => {
      client.clock.after(350, () => rig.isCollapsed = true);
      return Promise.all(Array.from({ length: 20 }, (_, i) => sizeOf(i)));
    });
    assertEquals(await rig.finish("the views", 60_000, loading), Array(20).fill(40));
    await rig.close();
  });
}

Deno.test("A view loads a value that takes longer than the client's deadline", async () => {
  const rig = new Rig(1);
  await rig.start();
  await rig.finish("the data", 60_000, fill(rig.connect(), 1, 1_500_000));
  const loading = Live.follow(rig.connect(LINKS.phone), { prefix: "data/" }, (keys) => keys.size);
  assertEquals((await rig.finish("the view", 20_000, loading)).value, 1);
  await rig.close();
});
