/** Every public call of the client has the same rule for its options. */
import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import * as K from "../../src/entries/client.ts";
import * as stores from "../../src/integrations/stores/mod.ts";
import { withClient } from "./recipes/fixture.ts";
import { take, texts } from "../extras/jobs/job_fixture.ts";

const { op } = K;
const first = async (values) => {
  for await (const value of values) return value;
};

/** Calls that succeed at once, and have no required option. Each takes only its options. */
function shortCalls(client, session) {
  const [queue, typed] = [new K.Queue(client, "r"), K.typed(client)];
  const ranked = new K.PriorityQueue(client, "p");
  const commit = (operation, options) => client.txn().do(operation).commit(options);
  const closed = async (opening) => (await opening)[Symbol.asyncDispose]();
  return [
    (it) => client.put("k", "1", it),
    (it) => client.get("k", it),
    (it) => client.getWithTtl("k", it),
    (it) => client.increment("n", it),
    (it) => client.range("k", it),
    (it) => first(client.entries("k", it)),
    (it) => client.watch("k", it).close(),
    (it) => client.delete("other", it),
    (it) => client.leases.grant(60, it),
    (it) => client.leases.state(session.lease, it),
    (it) => client.leases.renew(session.lease, it),
    (it) => commit(op.put("k", "1"), it),
    (it) => commit(op.put("t", "1", { ttlSeconds: 60 }), it),
    (it) => commit(op.increment("n"), it),
    (it) => commit(op.put("k", "1", it)),
    (it) => commit(op.get("k", it)),
    (it) => commit(op.range("k", it)),
    (it) => commit(op.increment("n", it)),
    (it) => commit(op.delete("other", it)),
    (it) => K.deleteAll(client, { prefix: "other/" }, it),
    (it) => first(K.streamRange(client, "k", it)),
    (it) => first(K.watchState(client, "k", it)),
    (it) => K.keyHistory(client, "k", it),
    (it) => K.keepChanges(client, "journaled/", it),
    (it) => K.listChanges(client, "journaled/k", it),
    (it) => first(K.listFolder(client, "other/", it)),
    (it) => K.typed(client, undefined, it),
    (it) => typed.put("k", 1, it),
    (it) => typed.get("k", it),
    (it) => typed.range("k", it),
    (it) => first(typed.entries("k", it)),
    (it) => typed.watch("k", it).return(),
    (it) => K.transact(client, () => {}, it),
    (it) => K.transact(client, (memory) => memory.put("k", "1", it)),
    (it) => K.leasing(client, "cache/", it).close(),
    (it) => closed(K.Live.follow(client, "k", () => 1, it)),
    (it) => closed(K.liveList(client, "k", undefined, it)),
    (it) => closed(K.liveConfiguration(client, "web/", {}, it)),
    (it) => closed(K.Presence.join(client, "room", null, it)),
    (it) => closed(K.registerService(client, "web", "a", it)),
    (it) => closed(K.Registration.register(session, "web", "b", it)),
    (it) => K.endpointsOf(client, "web", it),
    (it) => first(K.observeEndpoints(client, "web", it)),
    (it) => closed(K.Session.open(client, it)),
    (it) => K.lock(client, "l", it, () => {}),
    (it) => K.tryLock(client, "l", it, () => {}),
    (it) => K.queryLock(client, "l", it),
    ...[K.Lock, K.ReadLock, K.WriteLock].flatMap((kind) => [
      (it) => closed(kind.acquire(session, "l", it)),
      (it) => closed(kind.tryAcquire(session, "l", it)),
    ]),
    (it) => closed(K.Leadership.campaign(session, "e", "", it)),
    (it) => K.leaderOf(client, "e", it),
    (it) => first(K.observeLeader(client, "e", it)),
    (it) => closed(K.Barrier.hold(client, "b", it)),
    (it) => K.passBarrier(client, "b", it),
    (it) => closed(K.DoubleBarrier.enter(session, "d", 1, it)),
    (it) => queue.enqueue("x", it),
    (it) => queue.enqueueJob("x", it),
    (it) => commit(queue.enqueueOp("x", it)),
    (it) => ranked.enqueue("x", 1, it),
    (it) => ranked.enqueueJob("x", 1, it),
    (it) => queue.counts(it),
    (it) => first(queue.list("waiting", it)),
    (it) => queue.get("7", it),
    (it) => queue.cancel("7", it),
    (it) => queue.adopt(it),
    (it) => queue.deadLetters.count(it),
    (it) => first(queue.deadLetters.list(it)),
    (it) => queue.dequeue(it),
    (it) => first(queue.items(it)),
    (it) => queue.tryDequeue(it),
    (it) => queue.purge(it),
    (it) => K.status(client, it),
    (it) => stores.lockStore(client, "l", it),
    (it) => stores.presenceStore(client, "room", null, it),
  ];
}

/** The other calls, which check their options before they need anything else. */
function otherCalls(client) {
  const queue = new K.Queue(client, "r");
  return [
    (it) => K.connect("a:1", it),
    (it) => new K.FetchTransport(["http://a:1"], it),
    (it) => K.syncEndpoints(client, it),
    (it) => client.touch("k", it),
    (it) => client.compact(1, it),
    (it) => K.mirror(client, client, it),
    (it) => K.semaphore(client, "s", it, () => {}),
    (it) => K.lead(client, "e", it, () => {}),
    (it) => K.ownPartitions(client, "p", it, () => {}),
    (it) => K.liveOwners(client, "p", it),
    (it) => K.work(client, "q", it, () => {}),
    (it) => K.work(queue, it, () => {}),
    (it) => K.schedule(client, "s", it, () => {}),
    (it) => K.rateLimit(client, "r", it),
    (it) => queue.reschedule("7", it),
    (it) => queue.deadLetters.requeue("7", it),
    (it) => queue.deadLetters.delete("7", it),
    (it) => K.snapshot(client, it),
    (it) => K.memberAdd(client, ["http://a:1"], it),
    (it) => K.databaseCreate(client, "shop", it),
    (it) => K.databaseTokenAdd(client, "shop", it),
    (it) => K.disarm(client, undefined, it),
    (it) => K.issueToken(client, it),
    (it) => K.logIn("a:1", { user: "ann" }, it),
    (it) => new K.Users(client).add("ann", "secret", it),
    (it) => new K.Roles(client).grant("r", "read", "k", it),
    (it) => new K.Roles(client).revoke("r", { prefix: "k", from: "k1" }, it),
  ];
}

Deno.test("every call refuses an unknown option and a misplaced value, and writes nothing", () =>
  withClient(async ({ client, sessions }) => {
    const [session] = await sessions(1);
    const { revision } = await client.range("k");
    const mistakes = [
      [{ colour: "red" }, "Unknown option colour"],
      [{ colour: "red", signal: new AbortController().signal }, "Unknown option"],
      [Object.create({ colour: "red" }), "Unknown option colour"],
      [
        new (class Settings {
          colour = "red";
        })(),
        "Unknown option colour",
      ],
      ...[60, 0, "text", true, () => {}, ["a"], new Date(0), Promise.resolve({}), new Map()]
        .map((value) => [value, "Invalid options"]),
    ];
    for (const call of [...shortCalls(client, session), ...otherCalls(client)]) {
      for (const [options, message] of mistakes) {
        const what = `${call} with ${Deno.inspect(options)}`;
        await assertRejects(() => Promise.try(call, options), TypeError, message, what);
      }
    }
    assertEquals((await client.range("k")).revision, revision);
  }));

Deno.test("every call takes a job, a held lock, a Request and undefined fields as options", () =>
  withClient(async ({ client, sessions }) => {
    const [session] = await sessions(1);
    const callAll = async (options) => {
      for (const call of shortCalls(client, session)) {
        await Promise.try(call, options).catch((cause) => {
          throw new Error(`${call} with ${Deno.inspect(options)}`, { cause });
        });
      }
    };
    await callAll({ colour: undefined, signal: undefined, ttlSeconds: undefined });
    await callAll(new Request("http://localhost/"));
    await callAll(await K.Lock.acquire(session, "outer"));
    await K.lock(client, "around", callAll);
    const queue = new K.Queue(client, "q");
    await queue.enqueue("job", { jobId: "7" });
    const onError = (error) => Promise.reject(error);
    await K.work(queue, { untilEmpty: true, onError }, callAll);
    assertEquals(await queue.counts(), { waiting: 0, delayed: 0, active: 0, dead: 0 });
  }));

Deno.test("a call follows the signal of an object that has other fields", () =>
  withClient(async ({ client }) => {
    const request = new Request("http://localhost/", {
      signal: AbortSignal.abort(new Error("gone")),
    });
    await assertRejects(() => client.put("a", "1", request), Error, "gone");
    await assertRejects(() => K.typed(client).range("a", request), Error, "gone");
    await assertRejects(() => new K.Queue(client, "q").enqueue("a", request), Error, "gone");
  }));

Deno.test("a job passed as the options of enqueue() does not pass on its jobId", () =>
  withClient(async ({ client }) => {
    const queue = new K.Queue(client, "q");
    await queue.enqueue("first", { jobId: "7" });
    const jobs = await take(client, 2, {}, (job) => job.jobId && queue.enqueue("next", job));
    assertEquals(texts(jobs), ["first", "next"]);
  }));

Deno.test("deadlineMs refuses a timestamp, but not a long duration", () =>
  withClient(async ({ client }) => {
    for (const deadlineMs of [2 ** 32, Number.MAX_SAFE_INTEGER, Infinity]) {
      assertEquals(await client.get("a", { deadlineMs }), null);
    }
    await assertRejects(
      () => client.get("a", { deadlineMs: Date.UTC(2027) }),
      TypeError,
      "timestamp",
    );
  }));

Deno.test("calls that run until their signal aborts refuse deadlineMs", () =>
  withClient(async ({ client }) => {
    for (const call of [K.lead, K.work, K.schedule]) {
      const error = await assertRejects(
        () => call(client, "a", { deadlineMs: 5 }, () => {}),
        TypeError,
      );
      assertStringIncludes(error.message, "until its signal aborts");
    }
  }));

Deno.test("the error for another library's option names the right call", () =>
  withClient(async ({ client }) => {
    const adviceOf = async (call) => (await assertRejects(call, TypeError)).message.split("; ")[1];
    const useMissing = "use txn().when(compare.missing(key))";
    const useRange = "use range({ prefix }) or entries({ prefix })";
    for (
      const [call, advice] of [
        [() => client.put("a", "1", { nx: true }), useMissing],
        [() => client.put("a", "1", { ifAbsent: true, ttlSeconds: 5 }), useMissing],
        [() => client.put("a", "1", { EX: 5 }), "use ttlSeconds"],
        [() => client.put("a", "1", { keepTtl: true }), "use keepLease"],
        [() => client.delete("a/", { prefix: true }), "pass { prefix } instead of the key"],
        [() => client.get("a/", { prefix: true }), useRange],
        [() => client.range("a/", { prefix: true }), useRange],
        [() => client.range("a", { reverse: true }), "use range() with descending"],
        [() => client.entries("a", { reverse: true }).next(), "use range() with descending"],
        [() => client.get("a", { nx: true }), undefined],
        [() => client.put("a", "1", { constructor: 1 }), undefined],
        [() => K.work(client, "q", { timeout: 5 }, () => {}), undefined],
        [
          () => new K.Queue(client, "q").enqueue({ to: "ann" }),
          'for other values, import jsonCodec from "@kvorum/kvorum" and use ' +
          "new Queue(client, name, jsonCodec())",
        ],
      ]
    ) assertEquals(await adviceOf(call), advice, `${call}`);
  }));
