/** Permissions and scoped tokens for `Next` and `Wait`. */
import { assertEquals, assertRejects } from "@std/assert";
import { MultiplexServer } from "../../support/multiplex_server.ts";
import {
  connect,
  issueToken,
  KvorumError,
  namespaced,
  op,
  Queue,
} from "../../../src/entries/client.ts";
import { AlarmType } from "../../../src/proto/maintenance.ts";
import { next, raiseTo6, wait } from "../services/job_calls.ts";
import { GuardedMember, PASSWORD } from "../users.ts";

const denied = (call) => assertRejects(call, KvorumError, "permission denied");
const grants = (items, others) => [[items, "q/", "q0"], [others, "__q/", "__q0"]];

async function setUp() {
  const member = await raiseTo6(
    await GuardedMember.with({
      worker: grants("READWRITE", "READWRITE"),
      reader: grants("READ", "READ"),
      blindToItems: grants("WRITE", "READWRITE"),
      blindToValues: grants("READWRITE", "WRITE"),
      app: [["READWRITE", "t/", "t0"]],
    }),
  );
  const all = new AsyncDisposableStack();
  const server = all.use(new MultiplexServer({ backend: member, services: member.services }));
  const as = (login) => {
    const credentials = typeof login === "string" ? { user: login, password: PASSWORD } : login;
    return all.use(connect(() => server.connect(), credentials));
  };
  return { member, as, [Symbol.asyncDispose]: () => all.disposeAsync() };
}

Deno.test("Next needs read and write access to the whole queue, and Wait read access", async () => {
  await using site = await setUp();
  const worker = site.as("worker");
  await new Queue(worker, "q").enqueue("job");
  const { id: lease } = await worker.leases.grant(60);
  for (const name of ["reader", "blindToItems", "blindToValues", "app"]) {
    await denied(() => next(site.as(name), { lease }));
    await (name === "reader" ? wait(site.as(name)) : denied(() => wait(site.as(name))));
  }
  assertEquals((await next(worker, { lease })).values, ["job"]);
});

Deno.test("Next needs permission for its transaction and its lease", async () => {
  await using site = await setUp();
  const [worker, app] = [site.as("worker"), site.as("app")];
  const { id: lease } = await app.leases.grant(60);
  await app.put("t/secret", "", { lease });
  const txn = { compare: [], success: [op.range("t/secret").wire], failure: [] };
  await denied(() => next(worker, { limit: 0, txn }));
  await denied(() => next(worker, { lease }));
});

Deno.test("a denied Next raises no alarm in a full store", async () => {
  await using site = await setUp();
  site.member.state.quotaBytes = 1;
  await denied(() => next(site.as("app"), { lease: 1n }));
  assertEquals(site.member.machine.alarms.has(AlarmType.NOSPACE), false);
});

Deno.test("a scoped token takes and awaits jobs only in its scope", async () => {
  await using site = await setUp();
  const app = site.as("app");
  const bearerOf = async (subject) => {
    const permissions = [{ access: "readwrite", range: { prefix: `t/${subject}/` } }];
    return site.as({ token: (await issueToken(app, { subject, permissions })).token });
  };
  const [ann, bob] = [await bearerOf("ann"), await bearerOf("bob")];
  const [own, intruder] = [ann, bob].map((client) => namespaced(client, "t/ann/"));
  await new Queue(own, "q").enqueue("job");
  const [annLease, bobLease] = [(await ann.leases.grant(60)).id, (await bob.leases.grant(60)).id];
  await denied(() => wait(intruder));
  await denied(() => next(intruder, { lease: bobLease }));
  await denied(() => next(own, { lease: bobLease }));
  await wait(own);
  assertEquals((await next(own, { lease: annLease })).values, ["job"]);
});

Deno.test("a numbering needs read and write access wherever its key may move", async () => {
  await using site = await setUp();
  await site.member.reachLevel(7);
  const app = site.as("app");
  await app.put("t/500", "");
  const numbering = { end: "900", places: [{ operation: 0, isValue: false, bytesAfter: 0 }] };
  const putNumbered = (client, key, ...others) => {
    const requestTxn = { compare: [], success: [op.put(key, "").wire], failure: [], numbering };
    return client.txn().do({ wire: { requestTxn }, toResult() {} }, ...others).commit();
  };
  const permissions = [{ access: "readwrite", range: { prefix: "t/1" } }];
  const bearer = site.as({ token: (await issueToken(app, { permissions })).token });
  await denied(() => putNumbered(bearer, "t/100"));
  await denied(() => putNumbered(bearer, "t/100", op.increment("t/1")));
  await denied(() => putNumbered(site.as("blindToItems"), "q/100"));
  await putNumbered(app, "t/100");
  assertEquals((await app.range({ prefix: "t/" })).kvs.map(({ name }) => name), ["t/500", "t/501"]);
});

Deno.test("the audit log names the queue of a Next and the keys of its transaction, but no value", async () => {
  await using site = await setUp();
  const txn = { compare: [], success: [op.put("key", "secret").wire], failure: [] };
  await next(namespaced(site.as("app"), "t/"), { limit: 0, txn });
  const { request } = site.member.audited.findLast(({ call }) => call === "Jobs/Next");
  const success = [{ requestPut: { key: "t/key" } }];
  assertEquals(request, { namespace: "t/", queue: "q", txn: { success } });
});
