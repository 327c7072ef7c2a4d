/** When a slow token function moves the worker to another tab, in virtual time. */
import { assertEquals } from "@std/assert";
import { expose } from "comlink";
import { TabElection } from "../../../src/host/browser/tab_election.ts";
import { replaceTimers, settle } from "../../support/virtual_time.ts";

/** One tab's election. The test plays the worker, the other tabs and the lock manager. */
function openTab({ getsLock }: { getsLock: boolean }) {
  const resources = new AsyncDisposableStack();
  const replace = (target: object, name: string, value: unknown) => {
    const real = Object.getOwnPropertyDescriptor(target, name);
    resources.defer(() => real ? Object.defineProperty(target, name, real) : delete target[name]);
    Object.defineProperty(target, name, { value, configurable: true });
  };
  const closing = new AbortController();
  const channel = { postMessage: ({ type }) => tab.posted.push(type), close() {} };
  const tab = {
    time: resources.use(replaceTimers()),
    posted: [] as string[],
    hasStolenLock: false,
    token: Promise.withResolvers<string>(),
    tokenRequested: Promise.withResolvers<void>(),
    workerOpened: Promise.withResolvers(),
    receive: (data) => channel.onmessage({ data }),
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
  // The watchdog never runs.
  replace(globalThis, "setInterval", () => 0);
  replace(globalThis, "BroadcastChannel", new Proxy(class {}, { construct: () => channel }));
  replace(navigator, "locks", {
    request(_name, { steal, signal = closing.signal }, work) {
      tab.hasStolenLock ||= steal;
      if (getsLock) return work();
      return new Promise((_, reject) => signal.onabort = () => reject(signal.reason));
    },
  });
  // Comlink leaves the ports of its proxies open.
  const ports: MessagePort[] = [];
  resources.defer(() => ports.forEach((port) => port.close()));
  class TrackedChannel extends MessageChannel {
    constructor() {
      super();
      ports.push(this.port1, this.port2);
    }
  }
  replace(globalThis, "MessageChannel", TrackedChannel);
  const startWorker = () => {
    const { port1, port2 } = new MessageChannel();
    port2.addEventListener("message", (event) => ports.push(...event.ports));
    expose({ open: ({ holder }, login) => tab.workerOpened.resolve({ holder, login }) }, port2);
    return Object.assign(port1, { terminate() {} });
  };
  replace(globalThis, "Worker", new Proxy(class {}, { construct: startWorker }));
  const nextToken = () => {
    tab.tokenRequested.resolve();
    return tab.token.promise;
  };
  const election = new TabElection(
    { name: "test", worker: "/worker.js", token: nextToken, onError: reportError },
    { savedUrl: null },
    { owner: "ann", mayShare: true, nextToken },
    true,
    { onStatus() {}, onFailure: reportError },
  );
  resources.defer(() => Promise.all([election.close("suspension"), closing.abort()]));
  return tab;
}

for (const state of ["live", "catching up"]) {
  const verb = state === "live" ? "keeps" : "offers";
  Deno.test(`TabElection ${verb} a worker that is ${state} while its token is slow`, async () => {
    await using tab = openTab({ getsLock: true });
    const { holder, login } = await tab.workerOpened.promise;
    tab.receive({ type: "status", holder, status: { state } });
    const loggingIn = login();
    await tab.tokenRequested.promise;
    await tab.time.pass(3_500);
    tab.token.resolve("token");
    assertEquals(await loggingIn, "token");
    assertEquals(tab.posted.includes("noToken"), state !== "live");
  });
}

const TAKEOVERS = [
  { title: "leaves a worker that has recovered", from: "catching up", to: "live", steals: false },
  {
    title: "replaces a worker that is still not live",
    from: "catching up",
    to: "catching up",
    steals: true,
  },
  { title: "replaces a live worker that cannot renew", from: "live", to: "live", steals: true },
];

for (const { title, from, to, steals } of TAKEOVERS) {
  Deno.test(`TabElection ${title} when its own token arrives`, async () => {
    await using tab = openTab({ getsLock: false });
    tab.receive({ type: "status", holder: "other", status: { state: from } });
    tab.receive({ type: "noToken" });
    await tab.tokenRequested.promise;
    tab.receive({ type: "status", holder: "other", status: { state: to } });
    tab.token.resolve("token");
    await settle();
    assertEquals(tab.hasStolenLock, steals);
  });
}
