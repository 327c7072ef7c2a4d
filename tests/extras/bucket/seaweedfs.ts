/** SeaweedFS, a server with S3's API, on loopback. */
import { assert } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { freePorts } from "../../support/free_ports.ts";
import { programPath } from "../../support/programs.ts";
import { until } from "../../support/until.ts";

export const BUCKET = "my-bucket";
export const KEYS = { accessKeyId: "writer", secretAccessKey: "secret-of-the-writer" };
export const READER_KEYS = { accessKeyId: "reader", secretAccessKey: "secret-of-the-reader" };

/** A running server with one bucket. */
export class Seaweedfs implements AsyncDisposable {
  readonly endpoint: string;
  readonly #directory = Deno.makeTempDirSync({ prefix: "kvorum-seaweedfs-" });
  readonly #child: Deno.ChildProcess;
  readonly #client = new AwsClient({ ...KEYS, service: "s3", region: "us-east-1", retries: 0 });

  private constructor() {
    const directory = this.#directory;
    const identity = (
      { accessKeyId: name, secretAccessKey: secretKey }: typeof KEYS,
      actions: string[],
    ) => (
      { name, credentials: [{ accessKey: name, secretKey }], actions }
    );
    const identities = [
      identity(KEYS, ["Admin", "Read", "Write", "List"]),
      identity(READER_KEYS, ["Read", "List"]),
    ];
    Deno.writeTextFileSync(`${directory}/s3.json`, JSON.stringify({ identities }));
    const ports = freePorts(8);
    const listeners = ["s3", "master", "volume", "filer"].flatMap((name, at) => [
      `-${name}.port=${ports[2 * at]}`,
      `-${name}.port.grpc=${ports[2 * at + 1]}`,
    ]);
    this.endpoint = `http://127.0.0.1:${ports[0]}`;
    this.#child = new Deno.Command(programPath("weed"), {
      args: [
        `-logdir=${directory}`,
        "server",
        `-dir=${directory}`,
        "-ip=127.0.0.1",
        "-ip.bind=127.0.0.1",
        "-master.telemetry=false",
        "-master.raftHashicorp",
        "-master.electionTimeout=1s",
        "-master.volumeSizeLimitMB=256",
        "-volume.max=32",
        "-s3",
        "-s3.port.iceberg=0",
        `-s3.config=${directory}/s3.json`,
        `-s3.localSocket=${directory}/s3.sock`,
        `-filer.localSocket=${directory}/filer.sock`,
        ...listeners,
      ],
      cwd: directory,
      stdout: "null",
      stderr: "null",
    }).spawn();
  }

  static async start(): Promise<Seaweedfs> {
    await using resources = new AsyncDisposableStack();
    const server = resources.use(new Seaweedfs());
    const succeeds = (path: string, body?: string) =>
      server.send("PUT", path, body).then(({ ok }) => ok, () => false);
    await until(() => succeeds(BUCKET));
    await until(() => succeeds(`${BUCKET}/ready`, "ready"));
    resources.move();
    return server;
  }

  /** The variables with which a program reaches the server. */
  variables(endpoint = this.endpoint): Record<string, string> {
    return {
      AWS_ENDPOINT_URL_S3: endpoint,
      AWS_ACCESS_KEY_ID: KEYS.accessKeyId,
      AWS_SECRET_ACCESS_KEY: KEYS.secretAccessKey,
      AWS_SESSION_TOKEN: "",
    };
  }

  async send(method: string, path: string, body?: string): Promise<{ ok: boolean; text: string }> {
    const response = await this.#client.fetch(`${this.endpoint}/${path}`, {
      method,
      body: body ?? null,
    });
    return { ok: response.ok, text: await response.text() };
  }

  /** Creates a bucket whose Object Lock keeps every object for a day. */
  async createLockedBucket(name: string): Promise<void> {
    const headers = { "x-amz-bucket-object-lock-enabled": "true" };
    const created = await this.#client.fetch(`${this.endpoint}/${name}`, {
      method: "PUT",
      headers,
    });
    assert(created.ok, await created.text());
    const { ok, text } = await this.send(
      "PUT",
      `${name}?object-lock`,
      "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>" +
        "<DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention>" +
        "</Rule></ObjectLockConfiguration>",
    );
    assert(ok, text);
  }

  /** Creates a bucket whose policy refuses every delete, as a lock of R2 or Google Cloud does. */
  async createBucketWithoutDeletes(name: string): Promise<void> {
    const Resource = `arn:aws:s3:::${name}/*`;
    const Statement = [{ Effect: "Deny", Principal: "*", Action: "s3:DeleteObject", Resource }];
    const policy = JSON.stringify({ Version: "2012-10-17", Statement });
    for (const [path, body] of [[name], [`${name}?policy`, policy]]) {
      const { ok, text } = await this.send("PUT", path, body);
      assert(ok, text);
    }
    await until(async () => !(await this.send("DELETE", `${name}/missing`)).ok);
  }

  /** Deletes the objects below a prefix. */
  async erase(prefix: string): Promise<void> {
    for (;;) {
      const { text } = await this.send("GET", `${BUCKET}?list-type=2&prefix=${prefix}&max-keys=64`);
      const keys = [...text.matchAll(/<Key>([^<]*[^/])</g)].map(([, key]) => key);
      if (keys.length === 0) return;
      await Promise.all(keys.map((key) => this.send("DELETE", `${BUCKET}/${key}`)));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.status;
    await Deno.remove(this.#directory, { recursive: true });
  }
}
