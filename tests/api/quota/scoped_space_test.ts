/** The allowance of a scoped token, and the reserve that bearers leave free. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import {
  compare,
  connect,
  FetchTransport,
  issueToken,
  type KvorumClient,
  KvorumError,
  lock,
  namespaced,
  op,
  Queue,
  status,
} from "../../../src/entries/client.ts";
import { bearerIdOf, subjectOf } from "../../../src/client/transport/token_bearer.ts";
import { work } from "../../../src/extras/jobs/mod.ts";
import { InProcessMember } from "../../../src/host/embedded/in_process_member.ts";
import { ReadReplica } from "../../../src/host/read_replica/mod.ts";
import { openStore } from "../../../src/host/serverless/mod.ts";
import { writableKeyStore } from "../../../src/integrations/stores/mod.ts";
import { HEADROOM_KEY_SUFFIX } from "../../../src/proto/job_headroom.ts";
import { TOKENS } from "../../../src/proto/tokens.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { loaded } from "../../integrations/stores/fixture.ts";
import { until } from "../../support/until.ts";
import { PASSWORD } from "../users.ts";

const QUOTA_BYTES = 2_000_000;
const VALUE = "x".repeat(10_000);
/** What a key such as "ann/a" with `VALUE` counts as. */
const KEY_BYTES = 10_261;
const URLS = ["http://localhost"];

const permissionsOf = (subject: string) =>
  [{ access: "readwrite", range: { prefix: `${subject}/` } }] as const;

const refused = (call: () => Promise<unknown>, text: string) =>
  assertRejects(call, KvorumError, text);

const rename = (client: KvorumClient, from: string, to: string) =>
  client.txn().do(op.delete(from), op.put(to, VALUE)).commit();

interface Limits {
  readonly keepsHistory?: boolean;
  readonly memory?: { leaseBytes: number; residentBytes: number };
}

/** Each starts a host with authentication, and adds what it logs to `logged`. */
const HOSTS = {
  async member(stack: AsyncDisposableStack, logged: string[], { keepsHistory, memory }: Limits) {
    const member = stack.use(
      await InProcessMember.open({
        storage: memoryLogStore(new MemoryDisk()),
        rootPassword: PASSWORD,
        maintenance: {
          quotaBytes: QUOTA_BYTES,
          ...memory && { memory },
          ...keepsHistory && { compaction: null },
        },
        onError: ({ message }) => logged.push(message),
      }),
    );
    await until(async () => (await member.fetch(new Request(`${URLS[0]}/readyz`))).ok);
    return {
      root: stack.use(member.connect()),
      fetch: (it: Request) => member.fetch(it),
      dial: () => member.dial(),
    };
  },
  async "Deno KV"(stack: AsyncDisposableStack, logged: string[], { keepsHistory }: Limits) {
    const store = stack.use(
      await openStore({
        kv: stack.use(await Deno.openKv(":memory:")),
        rootPassword: PASSWORD,
        quotaBytes: QUOTA_BYTES,
        ...keepsHistory && { retainedRevisions: Infinity },
        onEvent: (event) => event.type === "tokenRefused" && logged.push(event.error.message),
      }),
    );
    return { root: store.client, fetch: store.fetch, dial: null };
  },
};

async function setUp(host: keyof typeof HOSTS, limits: Limits = {}) {
  const stack = new AsyncDisposableStack();
  const logged: string[] = [];
  const { root, fetch, dial } = await HOSTS[host](stack, logged, limits);
  const tokenOf = async (subject: string, quotaBytes?: number) =>
    (await issueToken(root, { subject, permissions: permissionsOf(subject), quotaBytes })).token;
  const bearer = (token: string, serve = fetch): KvorumClient => {
    // Like a real server, cancel the response's body when its request is aborted.
    const fetch = async (request: Request) => {
      const response = await serve(request);
      const body = response.body?.pipeThrough(new TransformStream(), { signal: request.signal });
      return new Response(body, response);
    };
    return stack.use(connect(URLS, { transport: new FetchTransport(URLS, { fetch, token }) }));
  };
  const tenant = async (subject: string, quotaBytes?: number) =>
    bearer(await tokenOf(subject, quotaBytes));
  /** Checks that a flood has stopped no other client, and raised no alarm. */
  async function assertServesOthers(): Promise<void> {
    const other = await tenant("other");
    await lock(other, "other/lock", () => other.put("other/key", VALUE));
    await lock(root, "own/lock", () => root.put("own/key", VALUE.repeat(3)));
    assertEquals((await status(root)).problems.filter((it) => it.severity === "critical"), []);
  }
  const dispose = () => stack.disposeAsync();
  return {
    root,
    fetch,
    dial,
    logged,
    tokenOf,
    bearer,
    tenant,
    assertServesOthers,
    [Symbol.asyncDispose]: dispose,
  };
}

/** Writes in bursts until one is refused. Returns how many were accepted, and the last error. */
async function flood(
  write: (n: number) => Promise<unknown>,
  atOnce = 1,
): Promise<[number, string]> {
  for (let sent = 0; sent < 10_000;) {
    const results = await Promise.allSettled(Array.from({ length: atOnce }, () => write(sent++)));
    const errors = results.flatMap((it) => it.status === "rejected" ? it.reason : []);
    for (const { code, message } of errors) assertEquals(code, "RESOURCE_EXHAUSTED", message);
    if (errors.length > 0) return [sent - errors.length, errors.at(-1).message];
  }
  throw new Error("No write was refused");
}

for (const host of ["member", "Deno KV"] as const) {
  Deno.test(`A burst stops at a quarter of the quota, and the operator can tell: ${host}`, async () => {
    await using site = await setUp(host);
    const ann = await site.tenant("ann");
    const [accepted, message] = await flood((n) => ann.put(`ann/${100 + n}`, VALUE), 120);
    assertEquals(accepted, 48);
    assertMatch(message, /holds 492624 bytes, the write adds 10263 .* quotaBytes is 500000/);
    await site.assertServesOthers();
    const lines = site.logged.filter((line) => line.includes('ann" was refused'));
    assert(lines.length >= 1 && lines.length < 10, `${site.logged}`);
    const headers = { authorization: `Basic ${btoa(`root:${PASSWORD}`)}` };
    const metrics = await site.fetch(new Request(`${URLS[0]}/metrics`, { headers }));
    assertMatch(await metrics.text(), /^kvorum_scoped_writes_refused_total 72$/m);
  });

  Deno.test(`A range over its allowance can be overwritten, touched and deleted: ${host}`, async () => {
    await using site = await setUp(host);
    const ann = await site.tenant("ann", 15_000);
    for (const key of ["ann/a", "ann/b"]) await site.root.put(key, VALUE);
    await ann.put("ann/a", VALUE);
    await ann.touch("ann/a", { ttlSeconds: 600 });
    const mark = compare.missing(`ann/q${HEADROOM_KEY_SUFFIX}`);
    const growing = [
      () => ann.put("ann/a", `${VALUE}x`),
      () => ann.put("ann/c", "", { ttlSeconds: 600 }),
      () => ann.increment("ann/count"),
      () => ann.txn().when(mark).do(op.put("ann/c", "")).commit(),
      () => ann.txn().when(compare.missing("ann/a")).otherwise(op.put("ann/c", "")).commit(),
    ];
    for (const write of growing) await refused(write, "quotaBytes is 15000");
    await ann.delete("ann/b");
    for (const write of growing) await write();
  });

  Deno.test(`A tenant at its allowance can take a lock, and rename a key: ${host}`, async () => {
    await using site = await setUp(host);
    const ann = await site.tenant("ann", KEY_BYTES);
    await ann.put("ann/a", VALUE);
    await rename(ann, "ann/a", "ann/b");
    await lock(ann, "ann/lock", { label: "x".repeat(256) }, async () => {
      await rename(ann, "ann/b", "ann/c");
      await refused(() => ann.put("ann/d", ""), "quotaBytes is");
      await ann.put("ann/c", "short");
    });
    assertEquals((await site.root.range({ prefix: "ann/" })).count, 1);
    assertEquals((await site.root.get("ann/c"))?.text(), "short");
  });

  Deno.test(`Leased keys exceed an allowance by at most 8 KiB: ${host}`, async () => {
    await using site = await setUp(host);
    const ann = await site.tenant("ann", KEY_BYTES);
    await ann.put("ann/a", VALUE);
    const { id: lease } = await ann.leases.grant(600);
    const withData = ann.txn().do(op.put("ann/b", "", { lease }), op.put("ann/c", ""));
    await refused(() => withData.commit(), "quotaBytes is");
    // Each key counts as 512 bytes.
    const putLeased = (n: number) => ann.put(`ann/${100 + n}`, "x".repeat(249), { lease });
    assertEquals((await flood(putLeased, 40))[0], 16);
    // Taking the keys off their lease makes no room for others.
    for (let n = 0; n < 16; n++) await ann.put(`ann/${100 + n}`, "x".repeat(249));
    await refused(() => putLeased(16), "quotaBytes is");
  });

  Deno.test(`A delete pays once, for puts in its own range and branch: ${host}`, async () => {
    await using site = await setUp(host);
    const permissions = [...permissionsOf("ann"), ...permissionsOf("bob")];
    const { token } = await issueToken(site.root, { permissions, quotaBytes: KEY_BYTES });
    const ann = site.bearer(token);
    for (const key of ["ann/a", "bob/a"]) await ann.put(key, VALUE);
    const [remove, put] = [op.delete("ann/a"), op.put("ann/b", VALUE)];
    const growing = [
      ann.txn().do(remove, op.put("ann/b", `${VALUE}x`)),
      ann.txn().do(remove, remove, put, op.put("ann/c", VALUE)),
      ann.txn().do(op.delete("ann/missing"), put),
      ann.txn().do(op.delete("bob/a"), put),
      ann.txn().when(compare.missing("ann/a")).do(remove).otherwise(put),
    ];
    for (const txn of growing) await refused(() => txn.commit(), "quotaBytes is");
    assertEquals((await flood((n) => rename(ann, "ann/a", `ann/${n}`), 10))[0], 1);
  });

  Deno.test(`Tokens without an allowance leave a reserve, and rations: ${host}`, async () => {
    await using site = await setUp(host);
    const ann = await site.tenant("ann", Infinity);
    const [accepted, message] = await flood((n) => ann.put(`ann/${n}`, VALUE), 120);
    assert(accepted > 120, `${accepted}`);
    assertMatch(message, /reserves the rest/);
    await site.assertServesOthers();
    for (let i = 0; i < 10; i++) {
      const tenant = await site.tenant(`tenant${i}`);
      await flood((n) => tenant.put(`tenant${i}/${n}`, VALUE));
    }
    await site.root.put("own/large", VALUE.repeat(8));
  });

  Deno.test(`Overwrites free history before they reach the reserve: ${host}`, async () => {
    await using site = await setUp(host);
    for (let i = 0; i < 120; i++) await site.root.put(`own/${i}`, VALUE);
    const ann = await site.tenant("ann");
    await Promise.all(Array.from({ length: 40 }, () => ann.put("ann/draft", VALUE)));
    await site.assertServesOthers();
  });

  Deno.test(`Touches stop at the reserve, which keeps retained history: ${host}`, async () => {
    await using site = await setUp(host, { keepsHistory: true });
    const ann = await site.tenant("ann");
    const { revision } = await ann.put("ann/draft", VALUE);
    // A touch writes the value again if the key has no lease of its own.
    const keys = Array.from({ length: 100 }, (_, n) => `ann/${n}`);
    for (const key of keys) await site.root.put(key, VALUE);
    const [, message] = await flood((n) => ann.touch(keys[n], { ttlSeconds: 600 }), keys.length);
    assertMatch(message, /reserves the rest/);
    await site.assertServesOthers();
    assertEquals((await site.root.get("ann/draft", { revision }))?.text(), VALUE);
  });
}

Deno.test("The default allowance follows the memory limit, if that is smaller", async () => {
  await using site = await setUp("member", { memory: { leaseBytes: 1e6, residentBytes: 400_000 } });
  const ann = await site.tenant("ann");
  const [, message] = await flood((n) => ann.put(`ann/${n}`, VALUE));
  assertMatch(message, /quotaBytes is 100000/);
});

for (const kind of ["leases", "expiring keys"]) {
  Deno.test(`A flood of ${kind} leaves heap for the locks of others`, async () => {
    await using site = await setUp("member", {
      memory: { leaseBytes: 80_000, residentBytes: 1e9 },
    });
    const ann = await site.tenant("ann");
    const write = (n: number) =>
      kind === "leases" ? ann.leases.grant(600) : ann.put(`ann/${n}`, "", { ttlSeconds: 600 });
    assertMatch((await flood(write, 100))[1], kind === "leases" ? /may have/ : /reserves the rest/);
    await site.assertServesOthers();
  });
}

for (const host of ["member", "Deno KV"] as const) {
  Deno.test(`A page that leaks leases does not ration its neighbour: ${host}`, async () => {
    await using site = await setUp(host);
    const [ann, bob] = [await site.tenant("ann"), await site.tenant("bob")];
    assertMatch((await flood(() => ann.leases.grant(600), 200))[1], /may have 3125/);
    for (let i = 0; i < 20; i++) await lock(bob, "bob/lock", () => bob.put("bob/key", VALUE));
  });
}

Deno.test("A subject's leases are counted exactly, again after a revocation, and not with Infinity", async () => {
  await using site = await setUp("member", { memory: { leaseBytes: 80_000, residentBytes: 1e9 } });
  const [ann, bob] = [await site.tenant("ann"), await site.tenant("bob", Infinity)];
  const first = await ann.leases.grant(600);
  const [count, message] = await flood(() => ann.leases.grant(600));
  assertMatch(message, new RegExp(`has ${count + 1} leases, and may have ${count + 1}:`));
  await ann.leases.revoke(first.id);
  await until(() => ann.leases.grant(600).then(() => true, () => false));
  for (let i = 0; i < count + 10; i++) await bob.leases.grant(600);
});

Deno.test("A worker with a scoped token drains a queue that has filled its allowance", async () => {
  await using site = await setUp("member");
  const queue = new Queue(namespaced(await site.tenant("ann", 20_000), "ann/"), "q");
  const [accepted] = await flood(() => queue.enqueue("job"));
  let doneCount = 0;
  await work(queue, { untilEmpty: true }, () => void doneCount++);
  assertEquals(doneCount, accepted);
});

Deno.test("A token's allowance is signed, and is no part of its bearer's identity", async () => {
  await using site = await setUp("member");
  for (const subject of ["ann", ""]) {
    const tokens = await Promise.all(
      [1_000, undefined, Infinity].map((it) => site.tokenOf(subject, it)),
    );
    assertEquals(new Set(tokens.map(subjectOf)).size, 1);
    assertEquals(new Set(tokens.map(bearerIdOf)).size, 1);
    const { id } = await site.bearer(tokens[0]).leases.grant(60);
    for (const token of tokens) await site.bearer(token).put(`${subject}/key`, "", { lease: id });
    const raised = site.bearer(tokens[0].replace(".1000.", ".9000."));
    await refused(() => raised.put(`${subject}/key`, ""), "invalid auth token");
  }
});

Deno.test("issueToken rejects an invalid quotaBytes", async () => {
  await using site = await setUp("member");
  for (const quotaBytes of [0, -1, 1.5, NaN, -Infinity, 2 ** 53, "1000", null]) {
    await assertRejects(() => site.tokenOf("ann", quotaBytes as number), TypeError, "quotaBytes");
  }
  const request = { subject: "", permissions: [], ttlSeconds: 0, quotaBytes: -2 };
  await refused(() => site.root.call(TOKENS.Issue, () => request, () => {}), "got -2");
  await site.tokenOf("ann", Infinity);
});

Deno.test("The allowance holds through a read replica", async () => {
  await using site = await setUp("member");
  await using replica = await ReadReplica.open({
    endpoints: site.dial!,
    user: "root",
    password: PASSWORD,
  });
  await using ann = site.bearer(await site.tokenOf("ann", 25_000), (it) => replica.fetch(it));
  assertEquals((await flood((n) => ann.put(`ann/${n}`, VALUE), 10))[0], 2);
});

Deno.test("A writable store shows the refusal, and the stored value again", async () => {
  await using site = await setUp("member");
  const store = writableKeyStore(await site.tenant("ann", 1_000), "ann/note");
  using note = await loaded(store);
  assertEquals([await store.set("short"), await store.set(VALUE)], [true, false]);
  await until(() => note.value === "short");
  assertMatch(note.error.message, /quotaBytes is 1000/);
});
