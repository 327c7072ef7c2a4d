/** Connection URLs: their parsing, and their meaning beside `psql` on a real server. */
import {
  assert,
  assertEquals,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import { createPrivateKey } from "node:crypto";
import { userInfo } from "node:os";
import { inspect } from "node:util";
import { KvorumError } from "../../../src/entries/serverless.ts";
import { parseConnectionString } from "../../../src/backend/serverless/adapters/postgres/connection_string.ts";
import { disconnect } from "../../../src/backend/serverless/adapters/postgres/connect.ts";
import { runStatement } from "../../../src/backend/serverless/adapters/postgres/driver.ts";
import { PrimaryFinder } from "../../../src/backend/serverless/adapters/postgres/primary_finder.ts";
import { postgresDatabase } from "../../../src/backend/serverless/adapters/postgres/mod.ts";
import { CA, issue } from "../../net/x509/openssl.ts";
import { lacks } from "../../support/programs.ts";
import { until } from "../../support/until.ts";
import { postgresIgnored, PostgresServer } from "./postgres_server.ts";
import { openOnPostgres as open } from "./postgres_store.ts";

const ADAPTER = new URL("../../../src/backend/serverless/adapters/postgres/", import.meta.url);

/** Opens one connection. Every host name resolves to this machine. */
async function dial(url: string) {
  const warnings: string[] = [];
  const settings = parseConnectionString(url, {});
  const resolve = () => Promise.resolve(["127.0.0.1"]);
  const finder = new PrimaryFinder(settings, (problem) => warnings.push(problem), resolve);
  return { client: await finder.connect(new AbortController().signal), warnings };
}

Deno.test("parseConnectionString() reads a URL as libpq does", () => {
  const cases: [url: string, addresses: string, values?: Record<string, string>][] = [
    ["postgresql://", "localhost:5432"],
    ["postgres://:5433/db", "localhost:5433", { dbname: "db" }],
    ["postgres://a:1,[::1]:2,b/x%2Fy+z", "a:1 ::1:2 b:5432", { dbname: "x/y+z" }],
    ["postgres://u@%2Frun%2FPg:7/db", "/run/Pg:7", { user: "u" }],
    ["postgres://u@ignored/db?host=/run/pg&port=7&dbname=other", "/run/pg:7", { dbname: "other" }],
    ["postgres://u:p#?a ss%2F%@h", "h:5432", { password: "p#?a ss/%" }],
    ["postgres://u:p@ss@h/db", "h:5432", { password: "p@ss" }],
    ["postgres://h/db?user=a@b&password=c+d%26", "h:5432", { user: "a@b", password: "c+d&" }],
    ["postgres://h?options=-c%20a%3Db", "h:5432", { options: "-c a=b" }],
    ["postgres://h?options=-c+a%3Db&pgbouncer=true", "h:5432", { options: "-c a=b" }],
  ];
  for (const [url, addresses, values = {}] of cases) {
    const settings = parseConnectionString(url, {});
    assertEquals(
      settings.addresses.map(({ host, port }) => `${host}:${port}`).join(" "),
      addresses,
    );
    for (const [name, value] of Object.entries(values)) assertEquals(settings.values[name], value);
  }
});

Deno.test("parseConnectionString() takes from the environment what the URL leaves out", () => {
  const environment = { PGHOST: "env", PGSSLMODE: "verify-ca", PGSSLROOTCERT: "ca.crt" };
  const { addresses, sslMode, values } = parseConnectionString("postgres:///db", environment);
  assertEquals([addresses[0].host, sslMode, values.sslrootcert], ["env", "verify-ca", "ca.crt"]);
  const modeOf = (query: string, variables = {}) =>
    parseConnectionString(`postgres://h?${query}`, variables).sslMode;
  assertEquals(modeOf("sslmode=disable", environment), "disable");
  assertEquals(modeOf("sslrootcert=system"), "verify-full");
  assertEquals([modeOf(""), modeOf("ssl=true")], ["prefer", "require"]);
  assertThrows(() => modeOf("", { PGSSLCRL: "x" }), TypeError, "PGSSLCRL is not supported");
});

Deno.test("parseConnectionString() ignores, with a warning, the parameters that are safe to ignore", () => {
  const parse = (query: string) => parseConnectionString(`postgres://u:p@h/db?${query}`, {});
  const queries = [
    "s3cret",
    "hostaddr=s3cret",
    "passfile=s3cret",
    "connect_timeout=s3cret",
    "statement_timeout=s3cret",
    "target_session_attrs=prefer-standby",
    "load_balance_hosts=random",
    "client_encoding=LATIN1",
    "sslcompression=1",
  ];
  for (const query of queries) {
    const { warnings, ...settings } = parse(query.includes("=") ? query : `${query}=1`);
    const defined = (value: object) => JSON.parse(JSON.stringify(value));
    assertEquals(defined({ ...settings, warnings: [] }), defined(parse("")), query);
    assertEquals(warnings.length, 1, query);
    assert(!warnings[0].includes("s3cret"), query);
  }
  assertEquals(parse("flag&schema=public&sslaccept=accept_invalid_certs").warnings, []);
  assertEquals(parse("service=a&sslaccept=strict&sslmode=verify-full").warnings.length, 2);
  assertEquals(parse("sslnegotiation=direct").sslMode, "verify-full");
  assertEquals(parse("ssl=require").sslMode, "require");
});

Deno.test("postgresDatabase() refuses a misspelt option", () => {
  const open = () => postgresDatabase("postgres://localhost", { pool_size: 2 });
  assertThrows(open, TypeError, "poolSize");
});

Deno.test("postgresDatabase() names what it rejects, and never shows the password", () => {
  const base = "postgres://u:s3cret@h/db";
  const cases = [
    ["mysql://u:s3cret@h/db", "must start with postgres://"],
    ["postgres://u:s3cret/1@h/db", "percent-encode"],
    ["postgres://u:123/s3cret@h/db", "percent-encode"],
    ["postgres://u:123/?s3cret@h/db", "percent-encode"],
    ["postgres://u:s3cret@h:x/db", "host or port"],
    ["postgres://u:s3cret@h:99999/db", "port must be"],
    ["postgres://u:s3cret%FF@h/db", "percent-encoding"],
    [`${base}?ssl_mode=require`, "parameter ssl_mode is not supported"],
    [`${base}?sslmode=s3cret`, "sslmode must be"],
    [`${base}?schema=s3cret`, "schema does not choose the store's schema"],
    [`${base}?currentSchema=s3cret`, "currentSchema does not choose"],
    [`${base}?search_path=s3cret`, "search_path does not choose"],
    [`${base}?sslcrl=x`, "sslcrl is not supported"],
    [`${base}?gssencmode=require`, "gssencmode must be"],
    [`${base}?sslMode=verify-full`, "use sslmode"],
    [`${base}?sslaccept=strict`, "requires sslmode=verify-full"],
    [`${base}?require_auth=scram-sha-256`, "require_auth is not supported"],
    [`${base}?service=s3cret`, "service is not supported"],
    [`${base}?sslrootcert=system&sslmode=require`, "requires sslmode=verify-full"],
    [`${base}?sslnegotiation=direct&sslmode=disable`, "requires sslmode=require"],
  ];
  for (const [url, text] of cases) {
    for (
      const create of [
        () => postgresDatabase(url),
        () => postgresDatabase(base, { listenUrl: url }),
      ]
    ) {
      assert(!inspect(assertThrows(create, TypeError, text)).includes("s3cret"), url);
    }
  }
  for (const options of [{ name: "a'b" }, { schema: 'a"b' }, { poolSize: 0 }]) {
    assertThrows(() => postgresDatabase(base, options), TypeError, Object.keys(options)[0]);
  }
});

Deno.test("a URL connects exactly when it does in psql, with or without TLS alike", {
  ignore: postgresIgnored || lacks("openssl"),
}, async (t) => {
  await using server = await PostgresServer.create("fsync=off");
  const [ca, other] = ["ca", "other"].map((name) => issue(name, { extensions: CA }));
  const client = issue("cert", { by: ca });
  /** A copy that psql, which may run as another user, can read. */
  const file = (name: string, text: string) => {
    const path = `${server.directory}/${name}`;
    Deno.writeTextFileSync(path, text, { mode: 0o600 });
    if (Deno.uid() === 0) Deno.chownSync(path, 65534, 65534);
    return path;
  };
  const [caFile, otherFile] = [file("ca", ca.cert), file("other", other.cert)];
  const roles = ["scram", "clear", "trusted", "plain", "either", "cert"];
  await server.sql(
    roles.map((role) => `CREATE ROLE ${role} SUPERUSER LOGIN PASSWORD 'pw';`).join(""),
  );
  const url = (role: string, query: string, host = "localhost") =>
    `postgres://${role}:pw@${host}:${server.port}/postgres?${query}`;
  const uses = "SELECT DISTINCT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE";
  /** "t" with TLS, "f" without, or "refused". */
  const compare = async (url: string, expected: string, text = "") => {
    const theirs = await server.sql(`${uses} pid = pg_backend_pid()`, url).catch(() => "refused");
    assertEquals(theirs, expected, `psql: ${url}`);
    if (expected === "refused") {
      const error = await assertRejects(
        () => open(url, {}, { openTimeoutMs: 0 }),
        KvorumError,
        text,
      );
      return assertEquals([error.code, error.retryable], ["FAILED_PRECONDITION", false], url);
    }
    const name = crypto.randomUUID();
    await using _store = await open(`${url}&application_name=${name}`, { idleTimeoutMs: 600_000 });
    assertEquals(await server.sql(`${uses} application_name = '${name}'`), expected, url);
  };

  await t.step("on a server without TLS", async () => {
    await compare(url("either", ""), "f");
    await compare(url("either", "sslmode=require"), "refused", "does not offer");
    await compare(url("either", "channel_binding=require"), "refused", "channel_binding");
    await compare(`${server.socketUrl()}?sslmode=verify-full`, "f");
    await compare(`postgres://kvorum@/postgres?host=${server.directory}&port=${server.port}`, "f");
  });

  await t.step("with durations in the server's units", async () => {
    const show = "SELECT current_setting('statement_timeout') AS a, " +
      "current_setting('idle_in_transaction_session_timeout') AS b";
    for (const duration of ["30s", "30000", "1.5min", "2%20h", "1d", "900000us", "0"]) {
      const names = ["statement_timeout", "idle_in_transaction_session_timeout"];
      const options = names.map((name) => `-c${name}%3D${duration.replace("%20", "")}`).join("%20");
      const query = names.map((name) => `${name}=${duration}`).join("&");
      const { client } = await dial(url("either", query));
      const [{ a, b }] = await runStatement(client, show).finally(() => disconnect(client, false));
      assertEquals(`${a}|${b}`, await server.sql(show, url("either", `options=${options}`)));
    }
  });

  await t.step("with one warning for a parameter that is ignored", async () => {
    await using store = await open(url("either", "provider_hint=other"));
    await store.client.put("k", "v");
    assertEquals(store.events.length, 1);
    assertStringIncludes(store.events[0], "parameter provider_hint is not supported");
  });

  await t.step("unless a remote server without sslmode offers no TLS", async () => {
    await assertRejects(() => dial(url("either", "", "db.test")), Error, "offers no TLS");
    for (const query of ["sslmode=prefer", "sslmode=disable", "ssl=false"]) {
      await disconnect((await dial(url("either", query, "db.test"))).client, false);
    }
  });

  await server.startWithTls(
    {
      ...issue("localhost", { by: ca, extensions: "subjectAltName=DNS:localhost" }),
      clientCa: ca.cert,
    },
    "hostssl all scram all scram-sha-256",
    "hostssl all clear all password",
    "hostssl all trusted all trust",
    "hostssl all cert all cert",
    "hostnossl all plain all trust",
    "host all either all trust",
  );

  await t.step("with each sslmode", async () => {
    await compare(url("either", "sslmode=disable"), "f");
    await compare(url("scram", "sslmode=disable"), "refused", "pg_hba.conf");
    await compare(url("either", "sslmode=allow"), "f");
    await compare(url("scram", "sslmode=allow"), "t");
    await compare(url("either", ""), "t");
    await compare(url("plain", "sslmode=prefer"), "f");
    await compare(url("scram", "sslmode=require"), "t");
    await compare(url("plain", "sslmode=require"), "refused", "pg_hba.conf");
    for (const mode of ["require", "verify-ca", "verify-full"]) {
      const query = `sslmode=${mode}&sslrootcert=`;
      await compare(url("scram", query + caFile), "t");
      await compare(url("scram", query + otherFile), "refused", "certificate");
      const byAddress = url("scram", query + caFile, "127.0.0.1");
      await compare(byAddress, mode === "verify-full" ? "refused" : "t", "certificate");
    }
    // Unlike psql, which falls back to a connection without TLS.
    const unverified = url("either", `sslmode=prefer&sslrootcert=${otherFile}`);
    const connect = async () => await disconnect((await dial(unverified)).client, false);
    await assertRejects(connect, Error, "certificate");
    await compare(url("scram", "sslmode=verify-full"), "refused", "certificate");
    await compare(url("scram", "sslrootcert=system&sslmode=verify-full"), "refused", "certificate");
    await compare(url("scram", "sslmode=verify-full&sslrootcert=absent"), "refused", "sslrootcert");
  });

  await t.step("unless a remote server without sslmode cannot be verified", async () => {
    const error = await assertRejects(
      () => dial(url("clear", "", "db.test")),
      Error,
      "not trusted",
    );
    assertStringIncludes(error.message, "sslmode=verify-full");
    await disconnect((await dial(url("clear", `sslrootcert=${caFile}`, "db.test"))).client, false);
  });

  await t.step("with a warning if a remote server is not verified", async () => {
    const cases = [
      ["sslmode=require", "db.test", true],
      ["ssl=true", "db.test", true],
      ["sslmode=prefer", "db.test", true],
      ["sslmode=require", "localhost", false],
      ["sslmode=no-verify", "db.test", false],
      [`sslmode=require&sslrootcert=${caFile}`, "db.test", false],
    ] as const;
    for (const [query, host, isWarned] of cases) {
      const { client, warnings } = await dial(url("scram", query, host));
      await disconnect(client, false);
      assertEquals(warnings.some((text) => text.includes("not verified")), isWarned, query);
    }
  });

  await t.step("with channel binding and client certificates", async () => {
    const bound = "sslmode=require&channel_binding=require";
    await compare(url("scram", bound), "t");
    await compare(url("clear", "sslmode=require"), "t");
    for (const role of ["clear", "trusted"]) {
      await compare(url(role, bound), "refused", "channel_binding");
    }
    await compare(url("scram", `${bound}&password=wrong`), "refused", "password authentication");
    await compare(
      url("cert", `sslcert=${file("c", client.cert)}&sslkey=${file("k", client.key)}`),
      "t",
    );
    await compare(url("cert", "sslmode=require"), "refused", "client certificate");
  });

  await t.step("with an encrypted key and a minimum TLS version", async () => {
    const encrypted = createPrivateKey(client.key)
      .export({ type: "pkcs8", format: "pem", cipher: "aes-256-cbc", passphrase: "word" });
    const files = `sslcert=${file("c", client.cert)}&sslkey=${file("e", `${encrypted}`)}`;
    await compare(url("cert", `${files}&sslpassword=word`), "t");
    await compare(
      url("cert", `${files}&sslmode=require&sslpassword=wrong`),
      "refused",
      "sslpassword",
    );
    const newest = url("scram", "sslmode=require&ssl_min_protocol_version=TLSv1.3");
    await compare(newest, "t");
    await server.configure("ssl_max_protocol_version", "TLSv1.2");
    await compare(newest, "refused", "TLS version");
  });

  await t.step("and a CA file that is briefly missing is an outage", async () => {
    const verified = url("scram", `sslmode=verify-full&sslrootcert=${caFile}`);
    await using store = await open(verified, { idleTimeoutMs: 0 });
    await Deno.remove(caFile);
    const watch = store.client.watch("k", { startRevision: 1 });
    const putting = store.client.put("k", "v", { deadlineMs: 60_000 });
    await until(() => store.events.some((event) => event.startsWith("databaseUnavailable")));
    assertStringIncludes(store.events.join(), "sslrootcert cannot be read");
    file("ca", ca.cert);
    await putting;
    for await (const { events } of watch) return assertEquals(events[0].kv.text(), "v");
  });

  await t.step("and a certificate that only names the CA as its issuer is refused", async () => {
    // Deno's node:tls checks no signature of an X.509 v1 certificate.
    const forged = issue("localhost", { by: issue("ca", { extensions: CA }), extensions: null });
    await server.startWithTls(forged, "hostssl all scram all scram-sha-256");
    await compare(
      url("scram", `sslmode=verify-ca&sslrootcert=${caFile}`),
      "refused",
      "certificate",
    );
  });
});

Deno.test(
  "a URL without a user connects as the process's account",
  { ignore: postgresIgnored },
  async () => {
    await using server = await PostgresServer.create();
    const { username } = userInfo();
    await server.sql(`CREATE ROLE "${username}" LOGIN`);
    const program = `
    import { parseConnectionString } from "${ADAPTER}connection_string.ts";
    import { PrimaryFinder } from "${ADAPTER}primary_finder.ts";
    const finder = new PrimaryFinder(parseConnectionString(Deno.args[0], {}), () => {});
    const client = await finder.connect(new AbortController().signal);
    console.log((await client.query("SELECT current_user")).rows[0].current_user);
    await client.end();`;
    const url = `postgres:///postgres?host=${server.directory}&port=${server.port}`;
    const args = ["-u", "USER", "-u", "PGUSER", Deno.execPath(), "eval", program, url];
    const { stdout } = await new Deno.Command("env", { args, stderr: "inherit" }).output();
    assertEquals(new TextDecoder().decode(stdout).trim(), username);
  },
);
