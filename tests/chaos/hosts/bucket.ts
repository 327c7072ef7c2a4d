/**
 * Instances that share a bucket of SeaweedFS, through a proxy that disturbs their requests.
 * Throughout a run, the proxy throttles 3 % of the requests, and one instance's clock is 90 s
 * ahead.
 */
import { createServer, request as sendRequest } from "node:http";
import { buffer } from "node:stream/consumers";
import { SeededPrng } from "../../../src/base/prng.ts";
import { S3Bucket } from "../../../src/extras/bucket/s3_bucket.ts";
import { s3SettingsOf } from "../../../src/extras/bucket/s3_settings.ts";
import { BUCKET, KEYS, Seaweedfs } from "../../extras/bucket/seaweedfs.ts";
import { createSmallRing } from "../../extras/bucket/small_ring.ts";
import { SEED } from "../../support/seed.ts";
import { sleep } from "../../support/sleep.ts";
import type { Host } from "../host.ts";
import { INSTANCE_FAULTS } from "./databases.ts";
import { FULL_MS, Server, Servers, started } from "./servers.ts";

const LOCATION = `s3://${BUCKET}/contract`;
const TROUBLES = ["lost", "late", "repeated", "unanswered"] as const;
const TROUBLE_RATE = 0.05;
const THROTTLE_RATE = 0.03;
const LATE_MS = 1_000;

/** Forwards requests with their signed headers. */
class BucketProxy implements AsyncDisposable {
  /** Decides the fate of each request. */
  troubleOf: (method: string) => typeof TROUBLES[number] | "full" | null = () => null;
  readonly #pending = new Set<Promise<unknown>>();
  readonly #prng = new SeededPrng(SEED);
  readonly #server;

  constructor(endpoint: string) {
    this.#server = createServer((request, response) => {
      // A request fails when a fault has killed its instance.
      const work = this.#forward(endpoint, request, response).catch(() => response.destroy());
      this.#pending.add(work);
      work.then(() => this.#pending.delete(work));
    });
  }

  async listen(): Promise<string> {
    await new Promise((resolve) => this.#server.listen(0, "127.0.0.1", resolve));
    return `http://127.0.0.1:${this.#server.address().port}`;
  }

  async #forward(endpoint, request, response): Promise<void> {
    const { method, headers, url } = request;
    const body = await buffer(request);
    const send = () =>
      new Promise((resolve, reject) => {
        sendRequest(endpoint + url, { method, headers, agent: false }, (reply) => {
          buffer(reply).then((bytes) => resolve({ reply, bytes }), reject);
        }).on("error", reject).end(body);
      });
    if (this.#prng.chance(THROTTLE_RATE)) {
      return response.writeHead(503).end("<Code>SlowDown</Code>");
    }
    const trouble = this.troubleOf(method);
    if (trouble === "full") return response.writeHead(403).end("<Code>QuotaExceeded</Code>");
    if (trouble === "lost" || trouble === "late") response.destroy();
    if (trouble === "lost") return;
    if (trouble === "late") await sleep(LATE_MS);
    if (trouble === "repeated") await send();
    const { reply, bytes } = await send();
    if (trouble === "late" || trouble === "unanswered") return response.destroy();
    const { connection: _, ...kept } = reply.headers;
    response.writeHead(reply.statusCode, kept).end(bytes);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
    await Promise.all(this.#pending);
  }
}

/** The bucket host. Its ring is small, so it wraps and fills up many times in a run. */
export const BUCKET_HOST: Host<Servers & { server: Seaweedfs; proxy: BucketProxy }> = {
  name: "bucket",
  title: "Bucket (SeaweedFS)",
  needs: ["weed"],
  async start(options) {
    await using resources = new AsyncDisposableStack();
    const server = resources.use(await Seaweedfs.start());
    const proxy = resources.use(new BucketProxy(server.endpoint));
    const settings = s3SettingsOf(LOCATION, { endpoint: server.endpoint, credentials: KEYS });
    await createSmallRing(new S3Bucket(settings, "default/"));
    for (const [name, value] of Object.entries(server.variables(await proxy.listen()))) {
      Deno.env.set(name, value);
    }
    const [first, skewed] = [1, 2].map((n) =>
      Server.create(`instance ${n}`, ["--backend", LOCATION], null)
    );
    first.isPrevious = options.withPreviousRelease;
    skewed.preload = new URL("skewed_clock.mjs", import.meta.url);
    const servers = new Servers([first, skewed], null);
    servers.resources.use(resources.move());
    await started(servers, async () => {
      await first.restart();
      await skewed.restart();
    });
    return Object.assign(servers, { server, proxy });
  },
  faults: {
    ...INSTANCE_FAULTS,
    async lostReplies(host, stage) {
      const { prng } = stage;
      host.proxy.troubleOf = () => prng.chance(TROUBLE_RATE) ? TROUBLES[prng.between(0, 3)] : null;
      await stage.untilWrites();
      await sleep(3_000);
      host.proxy.troubleOf = () => null;
      await INSTANCE_FAULTS.lostReplies(host, stage);
    },
    // Amazon's buckets have no size limit. Other servers refuse writes beyond a quota.
    async storageFull({ proxy }) {
      proxy.troubleOf = (method) => method === "PUT" ? "full" : null;
      await sleep(FULL_MS);
      proxy.troubleOf = () => null;
    },
    storageErased: ({ server }) => server.erase("contract/"),
  },
};
