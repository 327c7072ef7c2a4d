import { assertEquals, assertRejects } from "@std/assert";
import type { FetchHandler } from "../../../../src/api/serving_stack.ts";
import { generateStorageIdentity } from "../../../../src/backend/member/membership/generate_storage_identity.ts";
import { clusterIdOf } from "../../../../src/backend/member/membership/member_id.ts";
import { formatId } from "../../../../src/base/ids.ts";
import { LEVEL } from "../../../../src/base/level.ts";
import { CommandError } from "../../../../src/base/command_error.ts";
import {
  respondBeforeStart,
  respondWithoutData,
} from "../../../../src/host/membership/member_list.ts";
import { PEER_REFUSAL } from "../../../../src/host/membership/peer_secret.ts";
import { PLATFORM_CLOCK } from "../../../../src/platform/clock.ts";
import { until } from "../../../support/until.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { parseServeOptions } from "../../../../src/server/flags/serve_flags.ts";
import {
  findMembership,
  rejectBootstrapIfDialled,
  rejectBootstrapIfKnown,
} from "../../../../src/server/serve/peers/join.ts";
import { IS_WINDOWS } from "../../../support/system.ts";

Deno.test("findMembership() rejects a cluster whose feature level this release does not support", async () => {
  const own = { id: "2", name: "", peer_urls: ["http://127.0.0.1:1"], is_learner: false };
  const list = { cluster_id: "ff", index: 7, level: LEVEL + 1, members: [own] };
  const at = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  await using member = Deno.serve(at, () => Response.json(list));
  const flags = [
    "--name=late",
    "--initial-cluster-state=existing",
    `--initial-advertise-peer-urls=${own.peer_urls[0]}`,
    `--initial-cluster=late=${own.peer_urls[0]},first=http://127.0.0.1:${member.addr.port}`,
  ];
  const options = await parseServeOptions(flags, () => undefined);
  const message = `at feature level ${LEVEL + 1}, and this release supports levels up to ${LEVEL}`;
  await assertRejects(
    () => findMembership(options, new AbortController().signal),
    CommandError,
    message,
  );
});

Deno.test("findMembership() rejects a started member that has lost its data", async () => {
  const url = "http://127.0.0.1:1";
  const memberOf = (id: string, hasStarted: boolean) => (
    { id, name: "", peer_urls: [url], is_learner: false, has_started: hasStarted }
  );
  const lost = memberOf("2", true);
  // A lagging member does not know yet that a new member has the same address.
  const lists = [[lost], [lost], [memberOf("3", false)], ...Array(6).fill([lost])];
  const at = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  await using member = Deno.serve(
    at,
    () => Response.json({ cluster_id: "ff", index: 7, members: lists.shift() }),
  );
  const options = await parseServeOptions([
    "--name=late",
    "--initial-cluster-state=existing",
    `--initial-advertise-peer-urls=${url}`,
    `--initial-cluster=late=${url},first=http://127.0.0.1:${member.addr.port}`,
  ], () => undefined);
  const { signal } = new AbortController();
  assertEquals(await findMembership(options, signal), { clusterId: 255n, memberId: 3n });
  await assertRejects(() => findMembership(options, signal), CommandError, "member remove 2");
});

Deno.test("rejectBootstrapIfKnown() rejects a member that has run in the cluster before", async () => {
  let hasStarted = false;
  let isRemoved = false;
  let isOpening = false;
  const { signal } = new AbortController();
  const context = [null, PLATFORM_CLOCK, () => {}, signal] as const;
  const at = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  await using member = Deno.serve(at, () => {
    const own = { id: formatId(options.memberId), name: "a", peer_urls: [], is_learner: false };
    const members = [isRemoved ? { ...own, id: "2" } : { ...own, has_started: hasStarted }];
    // The member is still opening its data.
    if (isOpening) return new Response("starting\n", { status: 503 });
    return Response.json({ cluster_id: "ff", index: 7, members });
  });
  await using empty = Deno.serve(at, respondWithoutData);
  const options = await parseServeOptions([
    "--name=a",
    "--initial-advertise-peer-urls=http://127.0.0.1:1",
    `--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:${member.addr.port},c=http://127.0.0.1:${empty.addr.port}`,
  ], () => undefined);
  await rejectBootstrapIfKnown({ ...options, clusterId: 255n }, ...context);
  hasStarted = true;
  await assertRejects(
    () => rejectBootstrapIfKnown({ ...options, clusterId: 255n }, ...context),
    CommandError,
    "its data is missing",
  );
  isOpening = true;
  const rejected = rejectBootstrapIfKnown({ ...options, clusterId: 255n }, ...context);
  setTimeout(() => isOpening = false, 50);
  await assertRejects(() => rejected, CommandError, "its data is missing");
  isRemoved = true;
  await rejectBootstrapIfKnown({ ...options, clusterId: 254n }, ...context);
  await assertRejects(
    () => rejectBootstrapIfKnown({ ...options, clusterId: 255n }, ...context),
    CommandError,
    "this member was removed",
  );
});

Deno.test("rejectBootstrapIfKnown() waits until a member of another cluster is replaced", async () => {
  const members = [{ id: "2", name: "b", peer_urls: [], is_learner: false, has_started: true }];
  let respond = () => Response.json({ cluster_id: "ff", index: 7, members });
  const at = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  await using other = Deno.serve(at, () => respond());
  const initialMembers = [{ id: 2n, peerUrls: [`http://127.0.0.1:${other.addr.port}`] }];
  const empty = { clusterId: await clusterIdOf([2n]), memberId: 1n, initialMembers };
  const clock = new ManualClock();
  const causes: string[] = [];
  const { signal } = new AbortController();
  const check = (own) =>
    rejectBootstrapIfKnown(own, null, clock, (_url, cause) => causes.push(cause), signal);
  const restored = { ...empty, clusterId: 7n };
  await check(restored);

  let hasPassed = false;
  const checking = check(empty).then(() => hasPassed = true);
  const down = () => new Response("Bad gateway", { status: 502 });
  for (const next of [respond, down, down, down, respondWithoutData]) {
    await until(() => hasPassed || clock.timers === 1);
    assertEquals(hasPassed, false);
    respond = next;
    clock.advance(60_000);
  }
  await checking;
  assertEquals(causes.map((cause) => cause.includes("a cluster without this one")), [true]);
});

Deno.test("rejectBootstrapIfKnown() rejects an empty start beside a restored member's start", async () => {
  let starting;
  const at = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  await using other = Deno.serve(at, () => respondBeforeStart(starting));
  const initialMembers = [{ id: 2n, peerUrls: [`http://127.0.0.1:${other.addr.port}`] }];
  const empty = { clusterId: await clusterIdOf([2n]), memberId: 1n, initialMembers };
  const restored = { ...empty, clusterId: 7n, storageIdentity: await generateStorageIdentity() };
  const check = (own) =>
    rejectBootstrapIfKnown(own, null, PLATFORM_CLOCK, () => {}, new AbortController().signal);
  for (starting of [empty, restored]) await check(starting);
  const restarted = { ...empty, storageIdentity: await generateStorageIdentity() };
  for (const own of [empty, restarted]) {
    await assertRejects(() => check(own), CommandError, "snapshot restore with the same file");
  }
});

Deno.test("rejectBootstrapIfKnown() waits a bounded time for an unreachable member", async () => {
  await assertWaits("127.0.0.1", 3_000);
  // This is 127.0.0.1 in IPv6 notation, which counts as another machine. A Windows socket cannot
  // reach it by default.
  if (!IS_WINDOWS) await assertWaits("[::ffff:127.0.0.1]", 30_000);
});

async function assertWaits(hostname: string, waitMsMax: number): Promise<void> {
  const at = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  const probe = Deno.serve(at, () => new Response());
  const { port } = probe.addr;
  await probe.shutdown();
  const other = `http://${hostname}:${port}`;
  const options = await parseServeOptions([
    "--name=a",
    "--initial-advertise-peer-urls=http://127.0.0.1:1",
    `--initial-cluster=a=http://127.0.0.1:1,b=${other}`,
  ], () => undefined);
  const clock = new ManualClock();
  const startCheck = () => {
    const { promise, resolve } = Promise.withResolvers<string>();
    const { signal } = new AbortController();
    const checking = rejectBootstrapIfKnown(
      { ...options, clusterId: 255n },
      null,
      clock,
      resolve,
      signal,
    );
    return { checking, absent: promise };
  };
  const late = startCheck();
  assertEquals(await late.absent, other);
  const own = { id: formatId(options.memberId), name: "a", peer_urls: [], is_learner: false };
  const members = [{ ...own, has_started: true }];
  const list = { cluster_id: "ff", index: 7, members };
  const survivor = Deno.serve({ ...at, port }, () => Response.json(list));
  await until(() => clock.timers === 1);
  clock.advance(100);
  await assertRejects(() => late.checking, CommandError, "its data is missing");
  await survivor.shutdown();

  const alone = startCheck();
  await alone.absent;
  await until(() => clock.timers === 1);
  clock.advance(waitMsMax);
  await alone.checking;

  const opening = Deno.serve({ ...at, port }, () => new Response("starting\n", { status: 503 }));
  const { checking } = startCheck();
  await until(() => clock.timers === 1);
  clock.advance(120_000);
  await assertRejects(() => checking, CommandError, "still opening its data");
  await opening.shutdown();
}

Deno.test("rejectBootstrapIfDialled() rejects a single-member bootstrap while peers dial this address", async () => {
  const clock = new ManualClock();
  const stop = new AbortController();
  const startCheck = async (host: string) => {
    const url = `http://${host}:2380`;
    const options = await parseServeOptions(
      ["--listen-peer-urls", url, "--initial-advertise-peer-urls", url],
      () => undefined,
    );
    let handler: FetchHandler | null = null;
    const checking = rejectBootstrapIfDialled(
      options,
      clock,
      (given) => handler = given,
      stop.signal,
    );
    return { checking, request: (path: string) => handler!(new Request(url + path)) };
  };
  // A loopback address cannot have remote peers, so there is no wait.
  await (await startCheck("127.0.0.1")).checking;

  const missed = await startCheck("10.0.0.1");
  await missed.request("/kvorum/peer");
  await assertRejects(() => missed.checking, CommandError, "peers expect a member");

  const alone = await startCheck("10.0.0.1");
  assertEquals((await alone.request("/kvorum/members")).status, 503);
  clock.advance(1_600);
  await alone.checking;

  const { checking } = await startCheck("10.0.0.1");
  stop.abort("stopped");
  assertEquals(await checking.catch((reason) => reason), "stopped");
  assertEquals(clock.timers, 0);
});

Deno.test("rejectBootstrapIfKnown() accepts an empty member list, but not a refused secret", async () => {
  let response = JSON.stringify({ cluster_id: "ff", index: 0, members: [] });
  const credentials: (string | null)[] = [];
  const at = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  await using member = Deno.serve(at, ({ headers }) => {
    credentials.push(headers.get("authorization"));
    return new Response(response);
  });
  const initialMembers = [{ id: 2n, peerUrls: [`http://127.0.0.1:${member.addr.port}`] }];
  const bootstrap = { clusterId: 255n, memberId: 1n, initialMembers } as never;
  const { signal } = new AbortController();
  const check = () =>
    rejectBootstrapIfKnown(bootstrap, null, PLATFORM_CLOCK, () => {}, signal, "proof");
  await check();
  response = PEER_REFUSAL;
  await assertRejects(check, CommandError, "rejects this member's peer secret");
  assertEquals(credentials.at(-1), "Bearer proof");
});
