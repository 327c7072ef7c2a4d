import { assertEquals } from "@std/assert";
import { lock, namespaced } from "../../../src/client/mod.ts";
import { keyStore, listStore, lockStore } from "../../../src/client/stores/mod.ts";
import { turn, until } from "../../support/until.ts";
import { mount, valuesOf, withClient } from "./fixture.ts";

/** Lets a test hold the events of a client's streams, as a busy link does. Calls pass. */
function delayEvents({ transport }) {
  const gate = Promise.withResolvers();
  const open = transport.open.bind(transport);
  transport.open = (...args) => {
    const stream = open(...args);
    const next = stream.next.bind(stream);
    stream.next = async () => {
      const response = await next();
      if (response?.events.length > 0) await gate.promise;
      return response;
    };
    return stream;
  };
  return gate.resolve;
}

/** Mounts a lock, and waits until the server has granted it. `seen` is `read()` at its report. */
async function mountLock(client, read = () => {}) {
  const store = lockStore(client, "lock");
  const state = { isHeld: false, seen: undefined };
  const unmount = store.subscribe(() => {
    state.isHeld = store.getSnapshot().value !== null;
    state.seen ??= read();
  });
  await until(async () => (await client.range({ prefix: "lock/" })).count === 1);
  for (let i = 0; i < 5; i++) await turn();
  return Object.assign(state, { unmount, [Symbol.dispose]: unmount });
}

const CHANGES = {
  "put": [(it) => it.put("n/a", "2"), [2]],
  "delete": [(it) => it.delete("n/a"), []],
  "move": [(it) => it.delete("n/a").then(() => it.put("n/b", "3")), [3]],
};

for (const [name, [change, expected]] of Object.entries(CHANGES)) {
  Deno.test(`lockStore() reports a lock once the views show the last holder's ${name}`, () =>
    withClient(async ({ client, connect }) => {
      const other = connect();
      await other.put("n/a", "1");
      const deliver = delayEvents(client);
      using list = mount(listStore(namespaced(client, "n/"), { prefix: "" }));
      using quiet = mount(keyStore(client, "quiet"));
      await until(() => !list.isLoading && !quiet.isLoading);
      await lock(other, "lock", () => change(other));
      using editing = await mountLock(client, () => valuesOf(list));
      deliver();
      await until(() => editing.isHeld);
      assertEquals(editing.seen, expected);
    }));
}

Deno.test("lockStore() stops waiting for a view when either unmounts", () =>
  withClient(async ({ client }) => {
    const deliver = delayEvents(client);
    using key = mount(keyStore(client, "k"));
    await until(() => !key.isLoading);
    await client.put("k", "1");
    (await mountLock(client)).unmount();
    await until(async () => (await client.range({ prefix: "lock/" })).count === 0);
    using editing = await mountLock(client);
    assertEquals(editing.isHeld, false);
    key.unmount();
    await until(() => editing.isHeld);
    deliver();
  }));
