import { assertEquals, assertRejects } from "@std/assert";
import { decodeUtf8, encodeUtf8 } from "../../../src/base/utf8.ts";
import { Input } from "../../../src/net/http1/input.ts";
import { BadRequestError } from "../../../src/net/http1/request_head.ts";

/** An input that has buffered `first`, and whose socket holds `rest`. */
function inputOf(first: string, rest: string) {
  let unread = encodeUtf8(rest);
  const read = (buffer: Uint8Array) => {
    const part = unread.subarray(0, buffer.length);
    buffer.set(part);
    unread = unread.subarray(part.length);
    return Promise.resolve(part.length || null);
  };
  return new Input({ read } as never, encodeUtf8(first));
}

Deno.test("Input takes a request head of 64 KiB, and no longer one", async () => {
  const headOf = (length) => inputOf("", `${"x".repeat(length - 4)}\r\n\r\n`).takeHead();
  assertEquals((await headOf(65_536))?.length, 65_532);
  await assertRejects(() => headOf(65_537), BadRequestError, "limit of 65536");
});

Deno.test("Input.handOver() replays its bytes and a pending read once, at any buffer size", async () => {
  for (const size of [1, 2, 3, 4, 9]) {
    for (const first of ["", "abc"]) {
      const input = inputOf(first, "def");
      const filling = input.fill();
      const socket = input.handOver();
      if (first !== "") await filling;
      const buffer = new Uint8Array(size);
      let text = "";
      for (let length; (length = await socket.read(buffer)) !== null;) {
        text += decodeUtf8(buffer.subarray(0, length));
      }
      assertEquals(text, `${first}def`);
    }
  }
});
