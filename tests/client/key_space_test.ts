/** `KeySpace` finds keys by the names of their fields, in the calls that declare them. */
import { assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { KeySpace } from "../../src/client/wrappers/key_space.ts";
import { ALL_CALLS } from "../../src/proto/all_calls.ts";
import { OWNER } from "../../src/proto/owner.ts";

const CALLS = [...ALL_CALLS, ...Object.values(OWNER)];
/** The fields that hold a key, or the prefix of a queue's keys. */
const KEY_FIELDS = ["key", "keys", "rangeEnd", "namespace"];
/** The other fields of bytes in calls with relative keys. */
const DATA_FIELDS = ["value", "queue", "jobId", "record", "trace"];
/** Transactions contain each other, so a sample must end somewhere. */
const DEPTH_MAX = 6;

const encode = (text) => new TextEncoder().encode(text);
const nameOf = ({ name }) => name.split(".").at(-1);
const space = new KeySpace(encode("app/"));

/** A message with this key in each field of bytes. A list has one item for each case of a oneof. */
function sampleOf(schema, key, depth = 0, only = undefined) {
  const fields = schema.fields.filter((field) => !only || !field.oneof || field === only);
  return Object.fromEntries(fields.map(({ key: name, kind, schema, repeated, zero }) => {
    if (kind === "bytes") return [name, repeated ? [encode(key)] : encode(key)];
    if (schema === undefined || depth >= DEPTH_MAX && (repeated || /txn$/i.test(name))) {
      return [name, repeated ? [] : zero];
    }
    const sample = (only) => sampleOf(schema(), key, depth + 1, only);
    if (!repeated) return [name, sample()];
    const cases = schema().fields.filter(({ oneof }) => oneof);
    return [name, cases.length > 0 ? cases.map(sample) : [sample()]];
  }));
}

/** Each field of bytes in a message, with the path to it. */
function bytesIn(value, path) {
  if (!(value instanceof Uint8Array)) {
    const parts = typeof value === "object" ? Object.entries(value ?? {}) : [];
    return parts.flatMap(([name, part]) =>
      bytesIn(part, Array.isArray(value) ? path : [...path, name])
    );
  }
  return [{ path: path.join("."), name: path.at(-1), text: new TextDecoder().decode(value) }];
}

const callsWith = (...kinds) => CALLS.filter(({ keys }) => kinds.includes(keys));

Deno.test("a call that declares no keys has none", () => {
  const named = callsWith("none", "all").flatMap((rpc) =>
    [rpc.request, rpc.response].flatMap((schema) => bytesIn(sampleOf(schema, "k"), [nameOf(rpc)]))
  );
  assertEquals(named.filter(({ name }) => KEY_FIELDS.includes(name)), []);
});

Deno.test("KeySpace refuses the entries of databases, and passes calls without relative keys", () => {
  assertEquals(callsWith("database").map(nameOf), ["Databases/Read", "Databases/Write"]);
  for (const rpc of callsWith("database")) {
    assertThrows(() => space.addPrefix(rpc, sampleOf(rpc.request, "k")), TypeError, "a namespace");
  }
  // Permissions and the list of journals belong to the whole store.
  // Only etcd's clients send the calls of locks and
  // elections, and only a read replica's server relays.
  const absolute =
    /^(Auth|Tokens|Lock|Election)\/|^Feed\/Rights$|^Journal\/List$|^Databases\/Relay$/;
  assertEquals(callsWith("absolute").map(nameOf).filter((name) => !absolute.test(name)), []);
  for (const rpc of callsWith("none", "all", "absolute")) {
    const [request, response] = [sampleOf(rpc.request, "k"), sampleOf(rpc.response, "app/k")];
    assertStrictEquals(space.addPrefix(rpc, request), request);
    assertStrictEquals(space.stripPrefix(rpc, response), response);
  }
});

Deno.test("KeySpace translates every field of bytes that is not known to hold data", () => {
  const missed = callsWith("relative").flatMap((rpc) => {
    const request = space.addPrefix(rpc, sampleOf(rpc.request, "k"));
    const response = space.stripPrefix(rpc, sampleOf(rpc.response, "app/k"));
    const differs = (data, key) => ({ name, text }) =>
      text !== (DATA_FIELDS.includes(name) ? data : key);
    return [
      ...bytesIn(request, [nameOf(rpc), "request"]).filter(differs("k", "app/k")),
      ...bytesIn(response, [nameOf(rpc), "response"]).filter(differs("app/k", "k")),
    ];
  });
  assertEquals(missed, []);
});
