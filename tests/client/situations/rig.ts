/** A store in virtual time, and a client of it on each transport. */
import { createFetchHandler } from "../../support/fetch_handler.ts";
import { latin1 } from "../../../src/base/bytes.ts";
import {
  authEnable,
  connect,
  FetchTransport,
  issueToken,
  KvorumError,
  Users,
} from "../../../src/client/mod.ts";
import { BindingTransport } from "../../../src/integrations/cloudflare/client/binding_transport.ts";
import { BindingServer } from "../../../src/integrations/cloudflare/store/binding_server.ts";
import { ReadReplica } from "../../../src/host/read_replica/mod.ts";
import { deadline } from "../../../src/platform/wait.ts";
import { Deployment, type Instance } from "../../backend/serverless/deployment.ts";
import { synchronousHashes } from "../../host/browser/simulation/site.ts";
import { Link } from "./link.ts";

const ENDPOINTS = ["a.test", "b.test"];

/** Each opens a client with the given credentials. All endpoints lead to the same instance. */
export const TRANSPORTS = {
  "WebSocket": ({ endpoints, timing }, login) => connect(endpoints, { ...timing, ...login }),
  "fetch"({ instance: { log, services }, link, timing }, login) {
    const fetch = link.fetchOf(createFetchHandler({ backend: log, services }));
    const urls = ENDPOINTS.map((host) => `http://${host}`);
    const transport = new FetchTransport(urls, { fetch, ...timing, ...login });
    return connect([], { ...timing, transport });
  },
  "binding"({ instance: { log, services }, link, timing, endpoints }) {
    const server = new BindingServer(log, services);
    const objectLink = {
      silenceTimeoutMs: 3_000,
      dial: () => Promise.resolve(endpoints[0]()),
      call(client, calls) {
        const content = calls.map(([, , bytes]) => latin1(bytes)).join();
        const calling = link.exchange(ENDPOINTS[0], content, () => server.serve(client, calls));
        // The transport has no timeout for an attempt, because the platform reports a broken call.
        const lost = () => new KvorumError("UNAVAILABLE", "connection lost", { retryable: true });
        return deadline(timing.clock, 3_000, calling, lost);
      },
    };
    const transport = new BindingTransport(objectLink, timing.clock, timing.prng);
    return connect([], { ...timing, transport });
  },
  "in-process": ({ dial, timing }, login) => connect(dial, { ...timing, ...login }),
  async "read replica"({ endpoints, timing }, login) {
    const select = { prefix: "app/" };
    return (await ReadReplica.open({ endpoints, select, ...timing, ...login })).client;
  },
};

function rigOf(deployment: Deployment, instance: Instance, transport: string) {
  const timing = { clock: deployment.clock, prng: deployment.world.prng };
  const sleep = (ms) => deployment.sleep(ms);
  const link = new Link(sleep);
  const dial = () => instance.stack.sockets.connect();
  const endpoints = ENDPOINTS.map((name) => () => link.connect(name, dial()));
  const root = connect(dial, { ...timing, user: "root", password: "root" });
  return {
    instance,
    link,
    sleep,
    /** A client with all rights, which no fault of the link affects. */
    root,
    open: async (login = {}) =>
      await TRANSPORTS[transport]({ instance, link, timing, dial, endpoints }, login),
    async enableAuth() {
      await new Users(root).add("root", "root");
      await new Users(root).grant("root", "root");
      await authEnable(root);
    },
    /** Issues a token for the keys below `app/`. */
    async tokenOf(subject, ttlSeconds = 300) {
      const permissions = [{ access: "readwrite", range: { prefix: "app/" } }];
      return (await issueToken(root, { subject, ttlSeconds, permissions })).token;
    },
  };
}

export type Rig = ReturnType<typeof rigOf>;

/** Runs virtual time until `scenario` ends. */
export async function withRig<T>(
  transport: string,
  scenario: (rig: Rig) => Promise<T>,
): Promise<T> {
  using _hashes = synchronousHashes();
  return await new Deployment().run(async (it) => scenario(rigOf(it, await it.start(), transport)));
}
