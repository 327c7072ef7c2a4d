import { assertEquals, assertThrows } from "@std/assert";
import { DatabaseRejectedError } from "../../../../src/backend/serverless/errors.ts";
import { parseConnectionString } from "../../../../src/backend/serverless/adapters/postgres/connection_string.ts";
import { postgresDatabase } from "../../../../src/backend/serverless/adapters/postgres/mod.ts";
import { checkOptions } from "../../../../src/backend/serverless/adapters/postgres/options.ts";
import {
  TlsFileError,
  tlsOptionsOf,
} from "../../../../src/backend/serverless/adapters/postgres/tls.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { IS_WINDOWS } from "../../../support/system.ts";

const parse = (query: string, environment = {}) =>
  parseConnectionString(`postgres://h?${query}`, environment);

Deno.test("a duration in a URL keeps its unit, within the server's range", () => {
  const durations = ["7", "1600us", "7ms", ".5s", "2min", "1h", "1d", "2147483647", "2147483648"];
  assertEquals(
    durations.map((text) => parse(`statement_timeout=${text}`).values.statement_timeout),
    ["7", "2", "7", "500", "120000", "3600000", "86400000", "2147483647", undefined],
  );
  assertEquals(["2", "0", "-1"].map((text) => parse(`connect_timeout=${text}`).connectTimeoutMs), [
    2_000,
    undefined,
    undefined,
  ]);
  assertEquals(postgresDatabase("postgres://a,b?connect_timeout=2").openTimeoutMs, 4_000);
});

Deno.test("a URL has one port for all hosts or one for each, from 1 to 65535", () => {
  const portsOf = (ports) => parse(`host=a,b&port=${ports}`).addresses.map(({ port }) => port);
  assertEquals(["7", "1,65535", ",7"].map(portsOf), [[7, 7], [1, 65_535], [5_432, 7]]);
  for (const ports of ["1,2,3", "0", "65536", "1.5"]) {
    assertThrows(() => portsOf(ports), TypeError, "port");
  }
  assertThrows(() => parse("host=%40name"), TypeError, "abstract");
});

Deno.test("the older TLS parameters override PGSSLMODE, and yield to sslmode", () => {
  const modeOf = (query) => parse(query, { PGSSLMODE: "allow" }).sslMode;
  assertEquals(
    [
      "ssl=0",
      "ssl=false",
      "ssl=no-verify",
      "requiressl=1",
      "requiressl=0",
      "ssl=0&sslmode=verify-ca",
    ].map(modeOf),
    ["disable", "disable", "require", "require", "allow", "verify-ca"],
  );
  assertEquals(parse("", { PGREQUIRESSL: "1", PGSSLMODE: "" }).sslMode, "require");
  assertEquals(parse("sslnegotiation=direct&sslmode=require").sslMode, "require");
});

Deno.test("an unsupported value of a protective parameter is rejected", () => {
  const names = [
    "channel_binding",
    "requiressl",
    "sslnegotiation",
    "sslcertmode",
    "ssl_min_protocol_version",
    "requirepeer",
    "sslcrldir",
    "sslca",
    "ssl_root_cert",
    "SSL",
  ];
  for (const name of names) assertThrows(() => parse(`${name}=x`), TypeError, name);
  assertThrows(() => parse("sslaccept=strict&sslmode=verify-ca"), TypeError, "verify-full");
});

Deno.test("the host name goes unchecked only under a CA that the user has chosen", () => {
  const HOME = tempDirectory();
  const checksOf = (query) => {
    const { rejectUnauthorized, checkServerIdentity } = tlsOptionsOf(
      parse(query, { HOME, APPDATA: HOME }),
    );
    return !rejectUnauthorized ? "none" : checkServerIdentity ? "chain" : "host";
  };
  const queries = ["sslmode=require", "sslmode=verify-ca", "sslmode=verify-full"];
  assertEquals(queries.map(checksOf), ["none", "host", "host"]);
  const defaults = `${HOME}/${IS_WINDOWS ? "postgresql" : ".postgresql"}`;
  Deno.mkdirSync(defaults);
  const write = (name, text) => Deno.writeTextFileSync(`${defaults}/${name}`, text);
  write("root.crt", "");
  assertThrows(() => checksOf(""), TlsFileError, "empty");
  write("root.crt", "CA");
  assertEquals(queries.map(checksOf), ["chain", "chain", "host"]);
  write("root.crl", "");
  assertThrows(() => checksOf(""), DatabaseRejectedError, "root.crl");
  assertEquals(checksOf("sslrootcert=system"), "host");
  write("postgresql.crt", "certificate");
  assertThrows(() => checksOf("sslrootcert=system"), TlsFileError, "needs a key");
  assertEquals(checksOf("sslrootcert=system&sslcertmode=disable"), "host");
});

Deno.test("a URL can narrow the TLS versions, but not allow one below 1.2", () => {
  const versionsOf = (query) => {
    const { minVersion, maxVersion } = tlsOptionsOf(parse(query));
    return [minVersion, maxVersion];
  };
  assertEquals(versionsOf("ssl_min_protocol_version=TLSv1.3"), ["TLSv1.3", undefined]);
  assertEquals(versionsOf("ssl_min_protocol_version=TLSv1&ssl_max_protocol_version=tlsv1.2"), [
    undefined,
    "TLSv1.2",
  ]);
});

Deno.test("the options of postgresDatabase() have their documented defaults and ranges", () => {
  const { poolSize, idleTimeoutMs } = checkOptions({});
  assertEquals([poolSize, idleTimeoutMs], [4, 5_000]);
  checkOptions({ poolSize: 1, idleTimeoutMs: 0, schema: "a" });
  checkOptions({ poolSize: 100, idleTimeoutMs: 86_400_000, schema: "a".repeat(56) });
  const invalid = {
    poolSize: [101, 1.5],
    idleTimeoutMs: [-1, 86_400_001],
    schema: ["", "a".repeat(57), 1],
  };
  for (const [name, values] of Object.entries(invalid)) {
    for (const value of values) {
      assertThrows(() => checkOptions({ [name]: value }), TypeError, name);
    }
  }
});
