import { assertEquals } from "@std/assert";
import { authEnable, connect, Users } from "../../src/client/mod.ts";
import { DashboardSession } from "../../src/dashboard/session/session.ts";
import { LocalMember } from "../support/local_member.ts";
import { ServedMember } from "../support/served_member.ts";
import { TcpProxy } from "../support/tcp_proxy.ts";
import { until } from "../support/until.ts";
import { cheapHashes } from "../support/cheap_hashes.ts";

/** Creates a session without its renewal timer, which runs as long as the page. */
function sessionAt(url: string): DashboardSession {
  const { setInterval } = globalThis;
  globalThis.setInterval = () => void (globalThis.setInterval = setInterval);
  return new DashboardSession(url);
}

Deno.test("DashboardSession keeps a new login if the user's permissions are slow to load", async () => {
  using _hashes = cheapHashes();
  await using served = new ServedMember(new LocalMember());
  await using client = connect(served.url);
  await new Users(client).add("root", "secret");
  await new Users(client).grant("root", "root");
  await authEnable(client);
  const session = sessionAt(served.url);
  await until(() => session.state.principal === null);

  await using outage = new TcpProxy(served.port);
  outage.passesRequests = false;
  // The login request has its endpoint already, so only the requests after it time out.
  const signingIn = session.signIn("root", "secret");
  session.endpoints = [outage.url];
  await signingIn;
  assertEquals(session.state.principal, { user: "root", isRoot: false, roles: [] });

  session.endpoints = [served.url];
  await until(() => session.state.principal.isRoot);
});
