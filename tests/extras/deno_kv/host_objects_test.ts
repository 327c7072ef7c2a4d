/** Values that Deno and Node.js store outside V8's own format. */
import { assert, assertEquals, assertRejects, assertStrictEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { serialize as serializeInNode } from "node:v8";
import { decodeValue, encodeValue } from "../../../src/extras/deno_kv/values.ts";
import { ValueEncoding } from "../../../src/proto/kv_connect.ts";

// The functions with which Deno KV stores values.
const { serialize, deserialize, getCloneableDeserializers } = Deno[Deno.internal].core;
const { subtle } = crypto;
const read = async (value) => (await decodeValue({ encoding: ValueEncoding.V8, value })).value;
const fromDeno = (value) => read(serialize(value, { forStorage: true }));
const toDeno = (value) =>
  deserialize(encodeValue(value).data.slice(), {
    forStorage: true,
    deserializers: getCloneableDeserializers(),
  });

const RSA = { modulusLength: 2048, publicExponent: Uint8Array.of(1, 0, 1), hash: "SHA-256" };
const ALGORITHMS = [
  [{ name: "AES-GCM", length: 256 }, ["encrypt"]],
  [{ name: "HMAC", hash: "SHA-512" }, ["sign", "verify"]],
  [{ name: "RSA-PSS", ...RSA }, ["sign", "verify"]],
  [{ name: "RSA-OAEP", ...RSA, modulusLength: 1024 }, ["encrypt", "decrypt"]],
  [{ name: "ECDSA", namedCurve: "P-256" }, ["sign", "verify"]],
  [{ name: "ECDH", namedCurve: "P-384" }, ["deriveBits"]],
  [{ name: "Ed25519" }, ["sign", "verify"]],
  [{ name: "X25519" }, ["deriveBits"]],
];

async function describe(key) {
  const { type, extractable, usages, algorithm } = key;
  return { type, extractable, usages, algorithm, jwk: await subtle.exportKey("jwk", key) };
}

for (const [algorithm, usages] of ALGORITHMS) {
  Deno.test(`a ${algorithm.name} key is read as Deno stores it, and stored as Deno reads it`, async () => {
    const made = await subtle.generateKey(algorithm, true, usages);
    const generated = made instanceof CryptoKey ? [made] : [made.publicKey, made.privateKey];
    // Deno stores an imported public key in another form than a generated one.
    const imported = await Promise.all(
      generated.map(async (key) =>
        subtle.importKey("jwk", await subtle.exportKey("jwk", key), algorithm, true, key.usages)
      ),
    );
    const keys = [...generated, ...imported];
    const expected = await Promise.all(keys.map(describe));
    const copies = await fromDeno(keys);
    for (const list of [copies, toDeno(copies), toDeno(keys)]) {
      assertEquals(await Promise.all(list.map(describe)), expected);
    }
  });
}

Deno.test("a key that cannot be extracted stays so, and still works", async () => {
  const key = await subtle.generateKey({ name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
  const copy = await fromDeno(key);
  const sign = async (it) => new Uint8Array(await subtle.sign("HMAC", it, new Uint8Array(1)));
  assertEquals([copy.extractable, await sign(copy)], [false, await sign(key)]);
});

Deno.test("references keep their targets around a host object", async () => {
  const key = await subtle.generateKey({ name: "AES-GCM", length: 128 }, true, ["encrypt"]);
  const [error, later] = [new DOMException("late", "TimeoutError"), {}];
  const value = [key, error, later, key, error, later];
  for (const copy of [await fromDeno(value), toDeno(value)]) {
    for (const at of [0, 1, 2]) assertStrictEquals(copy[at + 3], copy[at]);
    assert(copy[0] instanceof CryptoKey && copy[1] instanceof DOMException);
    assertEquals([copy[1].name, copy[1].message, copy[1].stack], [error.name, "late", error.stack]);
  }
});

Deno.test("the typed arrays and buffers of Node.js's serializer are read", async () => {
  const views = [Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array]
    .concat(Uint32Array, Float32Array, Float64Array).map((View) => View.of(1, 200));
  views.push(BigInt64Array.of(-1n), BigUint64Array.of(2n), new DataView(new ArrayBuffer(3)));
  const buffer = Buffer.from("ab");
  const copy = await read(serializeInNode({ views, buffer, again: buffer }));
  assertEquals([copy.views, copy.buffer], [views, Uint8Array.of(97, 98)]);
  assertStrictEquals(copy.again, copy.buffer);
});

Deno.test("a key of an unknown algorithm is a TypeError", async () => {
  const key = await subtle.generateKey({ name: "AES-GCM", length: 128 }, true, ["encrypt"]);
  const bytes = Buffer.from(serialize(key, { forStorage: true }));
  bytes.write("XYZ", bytes.indexOf("GCM"));
  await assertRejects(() => read(bytes), TypeError, "CryptoKey that this runtime rejects");
});
