import { assertEquals, assertStringIncludes } from "@std/assert";
import { admit } from "../../../../src/host/membership/peers/admit.ts";
import { memberIdFor } from "../../../../src/host/membership/peers/ids.ts";

Deno.test("admit() refuses a release below the cluster's feature level", async () => {
  const instanceId = new Uint8Array(16);
  const id = memberIdFor("d", instanceId);
  const self = { id, name: "d", instanceId, peerUrls: ["https://d.test:443"] };
  const { kind, text } = await admit({ member: { machine: { level: 5 } } }, { self, levelMax: 4 });
  assertEquals(kind, "refused");
  assertStringIncludes(text, "feature level 5");
});
