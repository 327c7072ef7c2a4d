import { assertEquals, assertStringIncludes } from "@std/assert";
import { WRITE_UNITS_MAX } from "../../../src/base/limits.ts";
import { DELETE_UNITS } from "../../../src/base/step_budget.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { PutRequest, TxnRequest } from "../../../src/proto/kv.ts";
import { LocalMember } from "../../support/local_member.ts";
import { ServedMember } from "../../support/served_member.ts";
import { CliRunner } from "./fake_terminal.ts";

/** A member with `count` keys under `p/`, and one key on either side of that prefix. */
async function memberWith(count: number): Promise<LocalMember> {
  const member = new LocalMember();
  const keys = ["a", ...Array.from({ length: count }, (_, i) => `p/${1_000_000 + i}`), "z"];
  for (let i = 0; i < keys.length; i += 128) {
    const success = keys.slice(i, i + 128)
      .map((key) => ({ requestPut: create(PutRequest, { key: encodeUtf8(key) }) }));
    const txn = encodeToBytes(TxnRequest, create(TxnRequest, { success }));
    await member.propose(CommandKind.Txn, txn);
  }
  return member;
}

Deno.test("kvorum del offers --in-parts beyond the limit, which then deletes the range", async () => {
  const count = WRITE_UNITS_MAX / DELETE_UNITS + 1;
  const member = await memberWith(count);
  await using served = new ServedMember(member);
  const cli = new CliRunner(served.url);
  assertStringIncludes(await cli.fails("del p/ --prefix --command-timeout=1m"), "--in-parts");
  assertEquals(member.machine.store.keyCount, count + 2);
  assertEquals(await cli.succeeds("del p/ --prefix --in-parts --command-timeout=1m"), `${count}\n`);
  assertEquals(await cli.succeeds("get  --prefix --keys-only"), "a\nz\n");
});

Deno.test("kvorum del --in-parts takes every form of range, and --prev-kv", async () => {
  await using served = new ServedMember(await memberWith(10_002));
  const cli = new CliRunner(served.url);
  assertEquals(await cli.succeeds("del p/1000000 --in-parts --prev-kv"), "1\np/1000000\n\n");
  assertEquals(await cli.succeeds("del b c --range --in-parts"), "0\n");
  const { deleted, previous } = JSON.parse(
    await cli.succeeds("del p --from-key --in-parts --prev-kv --json"),
  );
  assertEquals([deleted, previous.length, previous.at(-1).key], [10_002, 10_002, "z"]);
  assertEquals(await cli.succeeds("del  --from-key --in-parts"), "1\n");
});
