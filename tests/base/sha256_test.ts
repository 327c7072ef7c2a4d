import { assertEquals } from "@std/assert";
import { hmac } from "../../src/base/sha256.ts";

Deno.test("hmac() matches Web Crypto, so that stored tokens stay valid", async () => {
  const bytes = Uint8Array.from({ length: 200 }, (_, at) => 7 * at);
  const secret = bytes.slice(3, 35);
  const algorithm = { name: "HMAC", hash: "SHA-256" };
  const key = await crypto.subtle.importKey("raw", secret, algorithm, false, ["sign"]);
  for (let length = 0; length < bytes.length; length++) {
    const message = bytes.subarray(0, length);
    const expected = await crypto.subtle.sign("HMAC", key, message);
    assertEquals(new Uint8Array(hmac(secret, message).buffer), new Uint8Array(expected));
  }
});
