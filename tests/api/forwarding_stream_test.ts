import { assertEquals } from "@std/assert";
import { ForwardingStream } from "../../src/api/forwarding_stream.ts";

Deno.test("ForwardingStream yields the progress notification of the stream that it wraps", () => {
  const responses = [];
  const inner = { notifyProgress: () => responses.push("progress"), take: () => responses.shift() };
  const stream = new ForwardingStream(new ForwardingStream(inner));
  stream.notifyProgress();
  assertEquals(stream.take(), "progress");
});
