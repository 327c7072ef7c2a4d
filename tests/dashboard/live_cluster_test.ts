import { assertEquals } from "@std/assert";
import { LiveCluster } from "../../src/dashboard/live/live_cluster.ts";
import type { DashboardSession } from "../../src/dashboard/session/session.ts";
import type { MemberRecord } from "../../src/core/state_machine/member.ts";
import { LocalMember } from "../support/local_member.ts";
import { ServedMember } from "../support/served_member.ts";
import { until } from "../support/until.ts";

Deno.test("LiveCluster.addresses changes when a member is replaced, and plots have full names", async () => {
  const document = Object.assign(new EventTarget(), { hidden: false });
  const page = { document, location: { protocol: "http:" } };
  using restore = new DisposableStack();
  for (const [name, value] of Object.entries(page)) {
    const real = Object.getOwnPropertyDescriptor(globalThis, name);
    restore.defer(() =>
      real ? Object.defineProperty(globalThis, name, real) : delete globalThis[name]
    );
    Object.defineProperty(globalThis, name, { value, configurable: true });
  }
  const member = new LocalMember();
  await using served = new ServedMember(member);
  const { members } = member.machine;
  const first = { ...members.list()[0], name: "default" };
  const other = (id: bigint, port: number): MemberRecord => {
    return { ...first, id, name: `n${id}`, clientUrls: [`http://127.0.0.1:${port}`] };
  };
  const consistsOf = (...all: MemberRecord[]) => {
    members.clear();
    members.bootstrap(all);
  };
  consistsOf(first, other(2n, 2));
  const session = {
    credentials: {},
    endpoints: [],
    reportError() {},
  } as unknown as DashboardSession;
  const listener = { onMoment() {}, onFlights() {}, onNote() {} };
  await using cluster = new LiveCluster({ url: served.url, listener, session });
  const seen = async (count: number) => {
    await until(() => {
      document.dispatchEvent(new Event("visibilitychange"));
      return cluster.endpoints.length === count;
    });
    return cluster.addresses;
  };
  assertEquals(await seen(2), `${served.url},http://127.0.0.1:2`);
  consistsOf(first, other(3n, 3), other(4n, 4));
  assertEquals(await seen(3), `${served.url},http://127.0.0.1:3,http://127.0.0.1:4`);
  // A sample has only the members whose status has arrived.
  const plotted = () => [...cluster.report.samples.at(-1)?.lag.keys() ?? []];
  await until(() => plotted().length > 0);
  assertEquals(plotted(), ["default"]);
});
