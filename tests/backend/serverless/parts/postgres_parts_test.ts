import { assert, assertEquals, assertNotEquals, assertStrictEquals } from "@std/assert";
import {
  DatabaseRejectedError,
  DatabaseUnavailableError,
} from "../../../../src/backend/serverless/errors.ts";
import { classifyError } from "../../../../src/backend/serverless/adapters/postgres/classify_error.ts";
import {
  differInFamilyOnly,
  endpointsOf,
  isLocalHost,
} from "../../../../src/backend/serverless/adapters/postgres/endpoints.ts";
import { PreparedStatements } from "../../../../src/backend/serverless/adapters/postgres/prepared_statements.ts";

const serverError = (code) => Object.assign(new Error("failed"), { severity: "ERROR", code });

Deno.test("classifyError() tells failures that an operator must fix from outages", () => {
  const permanent = [
    ...["25006", "28000", "28P01", "3F000", "42P01", "3D000", "42501", "53100"].map(serverError),
    ...["CERT_HAS_EXPIRED", "UNABLE_TO_VERIFY_LEAF_SIGNATURE", "UNABLE_TO_GET_ISSUER", "INVALID_CA"]
      .map((code) => Object.assign(new Error("failed"), { code })),
    ...[
      "SASL authentication failed",
      "no such user",
      "client password must be a string",
      "no such database: app",
      "unsupported startup parameter: options",
      "tlsv1 alert protocol version",
      "received fatal alert: ProtocolVersion",
      "Cannot use a pool after calling end on the pool",
      "Custom query classes such as pg-cursor are not supported in pipeline mode",
      "SSL required",
      "The server does not support SSL connections",
    ].map((message) => new Error(message)),
  ];
  for (const cause of permanent) {
    const error = classifyError(cause);
    assert(error instanceof DatabaseRejectedError && error.cause === cause, Deno.inspect(cause));
    assertStrictEquals(classifyError(error), error);
  }
  const notFromServer = Object.assign(new Error("failed"), { code: "25006" });
  for (const cause of [...["53300", "57P03", "40001"].map(serverError), notFromServer, null]) {
    assertStrictEquals(classifyError(cause), cause);
  }
  assert(classifyError(serverError("55P03")) instanceof DatabaseUnavailableError);
});

Deno.test("a statement is prepared again after 500 uses and after an error", () => {
  const prepared = new PreparedStatements();
  const sent: string[] = [];
  const wire = { close: () => void sent.push("close"), parse: ({ text }) => void sent.push(text) };
  const names = new Set(Array.from({ length: 500 }, () => prepared.nameOf(wire, "A")));
  assertEquals([names.size, sent.splice(0)], [1, ["close", "A"]]);
  assert(!names.has(prepared.nameOf(wire, "B")));
  assert(names.has(prepared.nameOf(wire, "A")));
  prepared.isDirect = true;
  prepared.onError(serverError("40001"));
  prepared.nameOf(wire, "B");
  assertEquals([prepared.isDirect, sent], [true, ["close", "B", "close", "A", "close", "B"]]);
  prepared.onError(serverError("26000"));
  assertEquals(prepared.isDirect, false);
  assertNotEquals(new PreparedStatements().nameOf(wire, "A"), [...names][0]);
});

Deno.test("a host stands for each of its addresses, unless it has one of each family", async () => {
  const ipsOf = async (host, ...ips) =>
    (await endpointsOf({ host, port: 1 }, () => Promise.resolve(ips))).map(({ ip }) => ip);
  const [a, b, c] = ["127.0.0.1", "::1", "127.0.0.2"];
  assertEquals(await ipsOf("db", a, c, a), [a, c]);
  assertEquals(await ipsOf("db", a, b, c), [a, b, c]);
  for (const [host, ...ips] of [["db"], ["db", a, b, a], [a, c], ["/run", a]]) {
    assertEquals(await ipsOf(host, ...ips), [undefined]);
  }
  const first = { host: "db", port: 1, ip: a };
  const others = [{ ip: b }, { ip: c }, { ip: b, port: 2 }, { ip: b, host: "other" }];
  assertEquals(others.map((other) => differInFamilyOnly(first, { ...first, ...other })), [
    true,
    false,
    false,
    false,
  ]);
});

Deno.test("isLocalHost() accepts only names that stay on this machine", () => {
  const local = ["127.9.0.1", "::1", "/run/postgresql", "LOCALHOST", "db.localhost"];
  const remote = ["127.example", "192.0.2.127", "::2", "notlocalhost", "localhost.example"];
  assertEquals([...local, ...remote].filter(isLocalHost), local);
});
