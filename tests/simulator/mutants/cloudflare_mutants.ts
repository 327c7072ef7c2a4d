import type { Mutant } from "./mutant_source.ts";

/** Bugs in the Durable Object and its client. */
export const CLOUDFLARE_MUTANTS: readonly Mutant[] = [
  {
    name: "a ticket can be used twice",
    file: "host/cloudflare/store/binding_server.ts",
    search: "    this.#tickets.delete(ticket);\n",
    replace: "",
    caughtBy: ["host/cloudflare/access_test.ts", "KvorumObject guards the access of its binding"],
  },
  {
    name: "a ticket never expires",
    file: "host/cloudflare/store/binding_server.ts",
    search: "+ TICKET_MS",
    replace: "+ Infinity",
    caughtBy: ["host/cloudflare/access_test.ts", "KvorumObject guards the access of its binding"],
  },
  {
    name: "a call through the binding loses its identity",
    file: "host/cloudflare/store/binding_server.ts",
    search: "sequence === 0",
    replace: "true",
    caughtBy: [
      "host/cloudflare/object_test.ts",
      "connectObject() reaches the store through the binding",
    ],
  },
  {
    name: "a Durable Object responds before its storage has synced",
    file: "host/cloudflare/store/storage_driver.ts",
    search: "await storage.sync();",
    replace: "",
    caughtBy: [
      "host/cloudflare/storage_driver_test.ts",
      "storageDriver() returns a result only after the storage has synced",
    ],
  },
  {
    name: "a running task has no alarm",
    file: "host/cloudflare/alarm/object_alarm.ts",
    search: "if (this.#running.size > 0) return 0;",
    replace: "",
    caughtBy: [
      "host/cloudflare/object_alarm_test.ts",
      "ObjectAlarm keeps an alarm for a running task that is no longer due",
    ],
  },
  {
    name: "a lazy timer fires early",
    file: "host/cloudflare/store/hibernating_clock.ts",
    search: "if (timer.dueMs > nowMs) continue;",
    replace: "",
    caughtBy: [
      "host/cloudflare/hibernating_clock_test.ts",
      "HibernatingClock fires only the long timers that are due",
    ],
  },
  {
    name: "a held clock sets no timer",
    file: "host/cloudflare/store/hibernating_clock.ts",
    search: "if (++this.#holdCount === 1) this.#schedule();",
    replace: "++this.#holdCount;",
    caughtBy: [
      "host/cloudflare/hibernating_clock_test.ts",
      "HibernatingClock fires long timers at the next event, or on time while held",
    ],
  },
  {
    name: "an outside WebSocket has the rights of the binding",
    file: "host/cloudflare/store/hibernating_sockets.ts",
    search: "Login.Internal : Login.Anonymous",
    replace: "Login.Internal : Login.Internal",
    caughtBy: [
      "host/cloudflare/object_test.ts",
      "KvorumObject.fetch() gives outside clients only their own rights",
    ],
  },
  {
    name: "a client retries a call to an overloaded object",
    file: "host/cloudflare/client/object_stub.ts",
    search: "flags.overloaded !== true &&",
    replace: "",
    caughtBy: ["host/cloudflare/access_test.ts", "KvorumObject guards the access of its binding"],
  },
  {
    name: "a Durable Object ignores its root secret",
    file: "host/cloudflare/options.ts",
    search: "rootPassword = secret,",
    replace: "rootPassword,",
    caughtBy: ["host/cloudflare/access_test.ts", "KvorumObject guards the access of its binding"],
  },
];
