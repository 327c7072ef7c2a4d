/**
 * The command's keys, certificates and timeouts for a bucket. Every server is a stand-in on
 * loopback.
 */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { createHash } from "node:crypto";
import { dirname } from "node:path";
import { runtimesIgnored } from "../../runtimes/runtimes.ts";
import { Authority } from "../../support/certificate_authority.ts";
import { freePorts } from "../../support/free_ports.ts";
import { NO_AWS } from "../../support/no_aws.ts";
import { kvorumCommand } from "../../support/server_runtime.ts";
import { sleep } from "../../support/sleep.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { AwsStandIn, SSO_TOKEN, WEB_TOKEN } from "./aws_stand_in.ts";
import { FAKE_URL, FakeS3, s3Error } from "./fake_s3.ts";

const EXPORTED = { AWS_ACCESS_KEY_ID: "exported", AWS_SECRET_ACCESS_KEY: "hidden" };
const ROLE = "arn:aws:iam::111122223333:role/ci";
const LOCK = ["lock", "--backend", FAKE_URL, "deploy"];

/** A machine with its own home folder, beside a bucket that holds a store. */
async function startMachine(tls?) {
  const resources = new AsyncDisposableStack();
  const [s3, aws] = [resources.use(new FakeS3(tls)), resources.use(new AwsStandIn(tls))];
  {
    await using plain = new FakeS3();
    await (await plain.open()).close();
    for (const [key, object] of plain.objects) s3.objects.set(key, object);
  }
  const home = tempDirectory();
  const signers = new Set();
  s3.intercept = ({ headers }) => {
    const [, id, region] = /Credential=(\w+)\/\d+\/([\w-]+)/.exec(headers.get("authorization"));
    signers.add(`${id} in ${region}`);
  };
  const write = (path, text) => {
    Deno.mkdirSync(dirname(`${home}/${path}`), { recursive: true });
    Deno.writeTextFileSync(`${home}/${path}`, text);
    return `${home}/${path}`;
  };
  const spawn = async (args, variables, runtime = "deno") => {
    const [program, ...flags] = await kvorumCommand(runtime);
    const env = {
      ...NO_AWS,
      HOME: home,
      DENO_DIR: Deno.env.get("DENO_DIR") ?? `${Deno.env.get("HOME")}/.cache/deno`,
      AWS_CONFIG_FILE: "",
      AWS_SHARED_CREDENTIALS_FILE: "",
      AWS_ENDPOINT_URL_S3: s3.endpoint,
      AWS_ENDPOINT_URL_STS: aws.url,
      AWS_ENDPOINT_URL_SSO: aws.url,
      ...variables,
    };
    // The other entry point has no sandbox.
    flags.push(flags.pop().replace(/main(?=\.[jt]s$)/, "confined"));
    const stdio = { stdin: "null", stdout: "null", stderr: "piped" };
    return new Deno.Command(program, { args: [...flags, ...args], env, ...stdio }).spawn();
  };
  const lock = async (variables, words = ["--", "true"], runtime?) => {
    const { code, stderr } = await (await spawn([...LOCK, ...words], variables, runtime)).output();
    const text = new TextDecoder().decode(stderr);
    assert(!text.includes("hidden"), text);
    return { code, text };
  };
  return Object.assign(resources, { s3, aws, home, signers, write, spawn, lock });
}

const keysOf = (id) => `aws_access_key_id = ${id}\naws_secret_access_key = hidden\n`;

/** Each sets a machine up, and returns its variables. Its name is the access key's ID. */
const SOURCES = {
  exported({ write }) {
    write(".aws/config", `[profile ci]\nregion = eu-west-1\n${keysOf("profile")}`);
    return { ...EXPORTED, AWS_PROFILE: "ci" };
  },
  profile({ write, s3 }) {
    write(".aws/config", `[profile ci]\nregion = eu-west-1\nendpoint_url = ${s3.endpoint}\n`);
    write(".aws/credentials", `[ci]\n${keysOf("profile")}`);
    return { AWS_PROFILE: "ci", AWS_ENDPOINT_URL_S3: "", AWS_ENDPOINT_URL: "" };
  },
  services({ write, s3, aws }) {
    const profile = `[default]\nservices = mine\nendpoint_url = ${aws.url}\n${keysOf("services")}`;
    write(".aws/config", `${profile}[services mine]\ns3 =\n  endpoint_url = ${s3.endpoint}\n`);
    return { AWS_ENDPOINT_URL_S3: "", AWS_ENDPOINT_URL: "" };
  },
  assumed({ write }) {
    const role = `[default]\nrole_arn = ${ROLE}\nsource_profile = base\n`;
    write(".aws/config", `${role}[profile base]\n${keysOf("base")}`);
  },
  process({ write }) {
    const keys = JSON.stringify({ Version: 1, AccessKeyId: "process", SecretAccessKey: "hidden" });
    write(".aws/config", `[default]\ncredential_process = cat ${write("keys.json", keys)}\n`);
  },
  sso({ write }) {
    const profile = "[default]\nsso_session = work\nsso_account_id = 1\nsso_role_name = ci\n";
    const session = "sso_region = us-east-1\nsso_start_url = https://login.invalid\n";
    write(".aws/config", `${profile}[sso-session work]\n${session}`);
    const token = { accessToken: SSO_TOKEN, expiresAt: new Date(Date.now() + 3_600_000) };
    const name = createHash("sha1").update("work").digest("hex");
    write(`.aws/sso/cache/${name}.json`, JSON.stringify(token));
  },
  web: ({ write }) => ({
    AWS_ROLE_ARN: ROLE,
    AWS_WEB_IDENTITY_TOKEN_FILE: write("jwt", WEB_TOKEN),
  }),
  container: ({ aws }) => ({ AWS_CONTAINER_CREDENTIALS_FULL_URI: `${aws.url}/container` }),
  instance: ({ aws }) => (
    { AWS_EC2_METADATA_DISABLED: "false", AWS_EC2_METADATA_SERVICE_ENDPOINT: aws.url }
  ),
};

for (const [source, setUp] of Object.entries(SOURCES)) {
  Deno.test(`kvorum serve finds a bucket's keys from its sandbox: ${source}`, async () => {
    await using machine = await startMachine();
    const url = `http://127.0.0.1:${freePorts(1)[0]}`;
    const flags = [`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`];
    const child = await machine.spawn(["serve", "--backend", FAKE_URL, ...flags], setUp(machine));
    let hasExited = false;
    const output = child.output().finally(() => hasExited = true);
    await until(() => hasExited || machine.signers.size > 0);
    if (!hasExited) child.kill();
    const expected = `${source} in ${source === "profile" ? "eu-west-1" : "us-east-1"}`;
    const log = new TextDecoder().decode((await output).stderr);
    assertEquals([...machine.signers], [expected], log);
  });
}

Deno.test("kvorum lock renews a role's keys while its program runs", async () => {
  await using machine = await startMachine();
  const { s3, aws, home } = machine;
  let expiredCount = 0;
  s3.intercept = ({ method, headers }) => {
    if (Number(headers.get("x-amz-security-token")) <= expiredCount) {
      return s3Error(400, "ExpiredToken");
    }
    if (method === "PUT") expiredCount = aws.issuedCount;
    if (aws.issuedCount >= 5) machine.write("renewed", "");
  };
  const script = `until test -e ${home}/renewed; do sleep 0.1; done`;
  const result = await machine.lock(SOURCES.container(machine), [
    "--ttl=15",
    "--",
    "sh",
    "-c",
    script,
  ]);
  assertEquals(result, { code: 0, text: "" });
});

Deno.test("kvorum lock names the cause of a failure, with advice for the command", async () => {
  const failure = async (setUp, flags = []) => {
    await using machine = await startMachine();
    const { code, text } = await machine.lock(setUp(machine), [...flags, "--", "true"]);
    assertEquals([code, text.trim().split("\n").length], [1, 1], text);
    assert(!/option|--endpoints/.test(text), text);
    return text;
  };
  const failingWrites = (...error) => ({ s3 }) => {
    s3.intercept = ({ method }) => method === "PUT" ? s3Error(...error) : undefined;
    return EXPORTED;
  };
  const [none, misspelled, expired, throttled] = await Promise.all([
    failure(() => ({})),
    failure(() => ({ AWS_PROFILE: "cl" })),
    failure(failingWrites(400, "ExpiredToken")),
    failure(failingWrites(503, "SlowDown"), ["--command-timeout=5s"]),
  ]);
  assertMatch(none, /no keys.*Set AWS_PROFILE/);
  assertStringIncludes(misspelled, "[cl]");
  assertMatch(expired, /has expired.*profile or role/);
  assertStringIncludes(throttled, "503 SlowDown");
});

Deno.test("kvorum lock waits for a slow bucket, up to --command-timeout", async () => {
  const lock = async (flags) => {
    await using machine = await startMachine();
    let endMs;
    // Longer than the deadline of a client without options.
    machine.s3.intercept = async ({ method }) => {
      if (method !== "PUT" || Date.now() > (endMs ??= Date.now() + 11_000)) return;
      await sleep(3_000);
      return s3Error(503, "SlowDown");
    };
    return await machine.lock(EXPORTED, [...flags, "--", "true"]);
  };
  const [patient, impatient] = await Promise.all([lock([]), lock(["--command-timeout=2s"])]);
  assertEquals(patient, { code: 0, text: "" });
  assertStringIncludes(impatient.text, "Raise --command-timeout");
});

Deno.test("kvorum lock retries a silent STS, and ends at its timeout or a signal", async () => {
  const lock = async (silentCount, flags, signal?) => {
    await using machine = await startMachine();
    machine.aws.silentCount = silentCount;
    const child = await machine.spawn([...LOCK, ...flags, "--", "true"], SOURCES.web(machine));
    await until(() => machine.aws.requestCount > 0);
    if (signal !== undefined) child.kill(signal);
    const { success } = await child.output();
    // The SDK gives up after its third request.
    return { success, hasGivenUp: machine.aws.requestCount >= 3 };
  };
  const results = await Promise.all([
    lock(1, []),
    // The SDK must send its first request within this timeout. It sends the third 20 s later.
    lock(Infinity, ["--command-timeout=8s"]),
    lock(Infinity, [], "SIGTERM"),
  ]);
  assertEquals(results, [true, false, false].map((success) => ({ success, hasGivenUp: false })));
});

Deno.test("kvorum lock reads a rotated profile again after status 401", async () => {
  await using machine = await startMachine();
  machine.write(".aws/credentials", `[default]\n${keysOf("old")}`);
  machine.s3.intercept = ({ method, headers }) => {
    if (method !== "PUT" || !headers.get("authorization").includes("=old/")) return;
    machine.write(".aws/credentials", `[default]\n${keysOf("new")}`);
    return s3Error(401, "Unauthorized");
  };
  assertEquals(await machine.lock({}), { code: 0, text: "" });
});

Deno.test("kvorum lock names the settings of a profile that are not in lower case", async () => {
  await using machine = await startMachine();
  const capitals = "AWS_ACCESS_KEY_ID = id\nAWS_SECRET_ACCESS_KEY = hidden\n";
  machine.write(".aws/credentials", `[default]\n${capitals}[other]\nRegion = eu-west-1\n`);
  const { text } = await machine.lock({});
  assertMatch(text, /Ignoring AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY in .* lower case/);
});

for (const runtime of ["deno", "node", "bun"]) {
  const ignore = runtime !== "deno" && runtimesIgnored;
  Deno.test(
    `kvorum lock on ${runtime} trusts AWS_CA_BUNDLE and ca_bundle for S3 and STS`,
    { ignore },
    async () => {
      const authority = await Authority.create("Private CA");
      const { cert, key } = await authority.issue();
      await using machine = await startMachine({ cert, key });
      const refused = await machine.lock(EXPORTED, undefined, runtime);
      assertMatch(refused.text, /certificate .* is not trusted.*AWS_CA_BUNDLE/);
      const AWS_CA_BUNDLE = machine.write("ca.pem", `\ufeff${authority.certificate.cert}`);
      const result = await machine.lock(
        { ...SOURCES.web(machine), AWS_CA_BUNDLE },
        undefined,
        runtime,
      );
      assertEquals(result, { code: 0, text: "" });
      machine.write(".aws/config", `[default]\nca_bundle = ${AWS_CA_BUNDLE}\n`);
      assertEquals(await machine.lock(SOURCES.web(machine), undefined, runtime), result);
    },
  );
}
