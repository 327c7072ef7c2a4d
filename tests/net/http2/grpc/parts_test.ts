import { assertEquals, assertThrows } from "@std/assert";
import fc from "../../../support/packages/fast_check.ts";
import { concatBytes } from "../../../../src/base/bytes.ts";
import { RpcError } from "../../../../src/base/rpc_error.ts";
import { MessageAssembler } from "../../../../src/net/http2/grpc/message_assembler.ts";
import { percentEncode } from "../../../../src/net/http2/grpc/call_state.ts";
import { parseTimeoutMs } from "../../../../src/net/http2/grpc/timeout.ts";
import { message } from "./grpc_client.ts";

Deno.test("parseTimeoutMs() parses every unit and rejects malformed values", () => {
  const rows: [string, number | null][] = [
    ["1H", 3_600_000],
    ["2M", 120_000],
    ["3S", 3_000],
    ["4m", 4],
    ["5000u", 5],
    ["6000000n", 6],
    ["0m", 0],
    ["99999999H", 99_999_999 * 3_600_000],
    ["123456789m", null],
    ["", null],
    ["5", null],
    ["m", null],
    ["-1S", null],
    ["1.5S", null],
    ["1s", null],
  ];
  for (const [text, ms] of rows) assertEquals(parseTimeoutMs(text), ms, text);
});

Deno.test("percentEncode() emits printable ASCII that decodeURIComponent() reverses", async () => {
  await fc.assert(fc.property(fc.string({ unit: "grapheme" }), (text) => {
    const encoded = percentEncode(text);
    assertEquals(/^[ -~]*$/.test(encoded), true);
    assertEquals(decodeURIComponent(encoded), text.toWellFormed());
  }));
  assertEquals(percentEncode("a b: 5%"), "a b: 5%25");
});

Deno.test("MessageAssembler reassembles messages however they are split", async () => {
  const bodies = fc.array(fc.uint8Array({ maxLength: 60 }), { maxLength: 6 });
  await fc.assert(fc.property(bodies, fc.array(fc.nat(20)), (messages, cuts) => {
    const bytes = concatBytes(messages.map(message));
    const seen: Uint8Array[] = [];
    const assembler = new MessageAssembler(100, (each) => seen.push(each), () => {});
    let from = 0;
    for (const cut of cuts) {
      assembler.push(bytes.slice(from, from + cut));
      from += cut;
    }
    assembler.push(bytes.slice(from));
    assertEquals(seen, messages);
    assertEquals(assembler.isEmpty, true);
  }));
});

Deno.test("MessageAssembler throws only RpcError on arbitrary bytes", async () => {
  await fc.assert(fc.property(fc.array(fc.uint8Array({ maxLength: 40 })), (chunks) => {
    const assembler = new MessageAssembler(1_000, () => {}, () => {});
    try {
      for (const chunk of chunks) assembler.push(chunk);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
    }
  }));
  const assembler = new MessageAssembler(10, () => {}, () => {});
  assertThrows(() => assembler.push(message(new Uint8Array(11)).subarray(0, 5)), RpcError);
});
