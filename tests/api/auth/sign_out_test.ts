/** The tokens of a sign-in, which end together. */
import { assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import { ANONYMOUS_CONTEXT } from "../../../src/api/call_context.ts";
import { ByteReader } from "../../../src/base/byte_reader.ts";
import { ByteWriter } from "../../../src/base/byte_writer.ts";
import { SIGN_OUT_LEVEL } from "../../../src/base/level.ts";
import { RpcError } from "../../../src/base/rpc_error.ts";
import { encodeUtf8 as bytes } from "../../../src/base/utf8.ts";
import { AuthTable } from "../../../src/core/state_machine/auth/auth_table.ts";
import { SIGN_OUTS_MAX } from "../../../src/core/state_machine/auth/sign_outs.ts";
import { create } from "../../../src/proto/codec.ts";
import { PutRequest, RangeRequest } from "../../../src/proto/kv.ts";
import { AlarmAction, AlarmType } from "../../../src/proto/maintenance.ts";
import { WatchCreateRequest } from "../../../src/proto/watch.ts";
import { GuardedMember } from "../users.ts";

const INVALID = "invalid auth token";
const KEY = bytes("a");

async function site(level = SIGN_OUT_LEVEL) {
  const member = await GuardedMember.with({ ann: [["READWRITE", "a"]] });
  await member.reachLevel(level);
  const { tokens, auth, logins } = member.services;
  const exchange = async (token) => (await tokens.signIn({ token }, ANONYMOUS_CONTEXT)).token;
  return {
    member,
    exchange,
    signIn: async () => await exchange(await member.tokenOf("ann")),
    signOut: (token) => tokens.signOut({ token }, ANONYMOUS_CONTEXT),
    renew: async (token) =>
      (await auth.authenticate({ name: "", password: "", token }, ANONYMOUS_CONTEXT)).token,
    contextOf: async (token) => ({
      caller: await logins.callerOf({ token }),
      requireLeader: false,
    }),
    assertEnded: (token) => assertRejects(() => member.nameOf(token), RpcError, INVALID),
  };
}

Deno.test("A sign-out ends every token of its sign-in, and no other", async () => {
  const { member, signIn, signOut, exchange, renew, assertEnded } = await site();
  const [plain, first] = [await member.tokenOf("ann"), await signIn()];
  const copies = [first, await renew(first), await exchange(first)];
  await assertEnded(first.replace(/\.\d+$/, ""));
  await signOut(copies[1]);
  await signOut(first);
  for (const token of copies) await assertEnded(token);
  await assertRejects(() => renew(first), RpcError, INVALID);
  await assertRejects(() => exchange(first), RpcError, INVALID);
  assertEquals([await member.nameOf(plain), await member.nameOf(await signIn())], ["ann", "ann"]);
});

Deno.test("A sign-out changes the revision by which every release's replica checks rights", async () => {
  const { member, signIn, signOut } = await site();
  const token = await signIn();
  const rights = () => member.services.feed.rights({}, ANONYMOUS_CONTEXT);
  const { authRevision } = await rights();
  await signOut(token);
  assertEquals((await rights()).authRevision, authRevision + 1);
});

Deno.test("A sign-in has its user's permissions, until a sign-out ends its calls and watches", async () => {
  const { member, signIn, signOut, contextOf } = await site();
  const { kv, watchCalls } = member.services;
  const token = await signIn();
  const context = await contextOf(token);
  const put = (key) => kv.put(create(PutRequest, { key }), context);
  await put(KEY);
  await assertRejects(() => put(bytes("b")), RpcError, "permission denied");
  const watch = watchCalls.watch(context);
  watch.send({ createRequest: create(WatchCreateRequest, { key: KEY }) });
  assertEquals(watch.take()?.created, true);

  await signOut(token);
  await kv.put(create(PutRequest, { key: KEY }), member.as("root"));
  assertEquals([watch.take(), watch.ended], [null, true]);
  await assertRejects(() => put(KEY), RpcError, INVALID);
  await assertRejects(
    () => kv.range(create(RangeRequest, { key: KEY }), context),
    RpcError,
    INVALID,
  );
});

Deno.test("A user signs in and out of a full store", async () => {
  const { member, signIn, signOut, assertEnded } = await site();
  const alarm = { action: AlarmAction.ACTIVATE, alarm: AlarmType.NOSPACE, memberId: 1n };
  await member.services.maintenance.alarm(alarm, member.as("root"));
  const token = await signIn();
  assertEquals(await member.nameOf(token), "ann");
  await signOut(token);
  await assertEnded(token);
});

Deno.test("A sign-out outlasts any number of later ones, and a snapshot", async () => {
  const { member, signIn, signOut, assertEnded } = await site();
  const { auth } = member.machine;
  const token = await signIn();
  const first = auth.signInOf(await member.services.logins.callerOf({ token }));
  await signOut(token);
  for (let i = 1; i <= SIGN_OUTS_MAX; i++) auth.signOut({ ...first, id: first.id + i });
  await assertEnded(token);
  assertEquals(await member.nameOf(await signIn()), "ann");

  const [writer, copy] = [new ByteWriter(), new AuthTable()];
  auth.snapshot(writer, SIGN_OUT_LEVEL, false);
  copy.restore(new ByteReader(writer.view()), SIGN_OUT_LEVEL);
  const restored = (step) => copy.signInOf(copy.signInLoginOf({ ...first, id: first.id + step }));
  assertEquals([restored(0), restored(SIGN_OUTS_MAX)], [null, null]);
  assertNotEquals(restored(SIGN_OUTS_MAX + 1), null);
});

Deno.test("Below its level, a sign-out fails and does not raise the level", async () => {
  const { member, exchange, signOut } = await site(SIGN_OUT_LEVEL - 1);
  const token = await member.tokenOf("ann");
  assertEquals(await exchange(token), token);
  await assertRejects(() => signOut(token), RpcError, "requires feature level 7");
  assertEquals(member.machine.level, SIGN_OUT_LEVEL - 1);
});
