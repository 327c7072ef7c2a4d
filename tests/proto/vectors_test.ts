// Go's protobuf library generated the vectors from etcd's definitions. Each has a message name, its
// binary form in hex ("-" if empty) and its protojson form with .proto field names.
import { assert, assertEquals } from "@std/assert";
import { decode, encodeToBytes } from "../../src/proto/codec.ts";
import { fromJson, toJson } from "../../src/proto/json.ts";
import { fullNameOf } from "./full_names.ts";
import { ALL_SCHEMAS, schemaNamed, withGenericCodec } from "./all_schemas.ts";

const FOLDER = new URL("../vectors/proto/", import.meta.url);

interface Vector {
  name: string;
  bytes: Uint8Array;
  json: string;
}

function readVectors(): Vector[] {
  const vectors: Vector[] = [];
  for (const file of Deno.readDirSync(FOLDER)) {
    const text = Deno.readTextFileSync(new URL(file.name, FOLDER));
    for (const part of text.trim().split("\n\n")) {
      const [name, hex, json] = part.split("\n");
      vectors.push({ name, bytes: Uint8Array.fromHex(hex === "-" ? "" : hex), json });
    }
  }
  return vectors;
}

Deno.test("decode(), encode(), toJson() and fromJson() agree with Go's protobuf library", () => {
  const covered = new Set<string>();
  for (const { name, bytes, json } of readVectors()) {
    covered.add(name);
    const hybrid = schemaNamed(name);
    for (const schema of [hybrid, withGenericCodec(hybrid)]) {
      const message = decode(schema, bytes);
      assertEquals(toJson(schema, message), json, name);
      assertEquals(encodeToBytes(schema, message), bytes, `${name} ${json}`);
      assertEquals(fromJson(schema, JSON.parse(json)), message, `${name} ${json}`);
    }
  }
  // Messages that etcd lacks are tested with their services.
  const etcds = ALL_SCHEMAS.map(fullNameOf).filter((name) =>
    !/^(kvorum|com\.deno)\.|\.(HealthProblem|BackupStatus)$/.test(name)
  );
  assertEquals(etcds.filter((name) => !covered.has(name)), []);
  assert(covered.size > 110);
});
