import { assertEquals, assertRejects } from "@std/assert";
import { ANONYMOUS_CONTEXT } from "../../../src/api/call_context.ts";
import { KvService } from "../../../src/api/services/kv_service.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { parseServeOptions } from "../../../src/server/flags/serve_flags.ts";
import { create } from "../../../src/proto/codec.ts";
import { PutRequest, TxnRequest } from "../../../src/proto/kv.ts";
import { LocalMember } from "../../support/local_member.ts";

const put = (key: string, bytes = 0) =>
  create(PutRequest, { key: encodeUtf8(key), value: new Uint8Array(bytes) });
const txn = (length: number) =>
  create(TxnRequest, { success: Array.from({ length }, (_, i) => ({ requestPut: put(`${i}`) })) });

async function serving(...args: string[]) {
  const { clientPort, notes } = await parseServeOptions(args, () => undefined);
  return { notes, kv: new KvService(new LocalMember(), clientPort.kv) };
}

Deno.test("a ceiling above Kvorum's is lowered with a warning, and errors name the limit", async () => {
  const { notes, kv } = await serving("--max-txn-ops=102400", "--max-request-bytes=52428800");
  assertEquals(notes.map(({ flag, given, using }) => [flag, given, using]), [
    ["max-txn-ops", "102400", "10000"],
    ["max-request-bytes", "52428800", "33554432"],
  ]);
  await kv.txn(txn(10_000), ANONYMOUS_CONTEXT);
  await assertRejects(
    () => kv.txn(txn(10_001), ANONYMOUS_CONTEXT),
    Error,
    "--max-txn-ops is 10000",
  );
  await assertRejects(
    () => kv.put(put("k", 2 ** 25), ANONYMOUS_CONTEXT),
    Error,
    "--max-request-bytes is 33554432",
  );
});

Deno.test("a ceiling that applies as given keeps etcd's error text", async () => {
  const { notes, kv } = await serving("--max-txn-ops=10000");
  const { message } = await assertRejects(() => kv.txn(txn(10_001), ANONYMOUS_CONTEXT));
  assertEquals([notes, message], [[], "etcdserver: too many operations in txn request"]);
});
