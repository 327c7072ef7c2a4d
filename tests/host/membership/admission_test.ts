import { assertEquals } from "@std/assert";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { Admission } from "../../../src/host/membership/admission.ts";
import { MembersTable } from "../../../src/core/state_machine/members.ts";
import { Roster } from "../../../src/backend/member/membership/roster.ts";
import { CloseCode } from "../../../src/net/peer/close_code.ts";
import type { Hello } from "../../../src/net/peer/hello.ts";

const STORAGE = new Uint8Array(16).fill(7);
const OTHER = new Uint8Array(16).fill(8);
const NONE = new Uint8Array(16);

function member(id: bigint, instanceId: Uint8Array = STORAGE, peerUrls = [`http://h:${id}`]) {
  return { id, name: "", peerUrls, clientUrls: [], isLearner: false, instanceId };
}

function hello(from: bigint, instanceId = STORAGE, formerId = NONE): Hello {
  return {
    version: 2,
    clusterId: 9n,
    from,
    to: 1n,
    instanceId,
    formerId,
    publicKey: new Uint8Array(32),
  };
}

/** Member 1, with a started member 2, an unstarted member 3, and a member 4 without a URL. */
function prepare() {
  const members = new MembersTable();
  members.bootstrap([
    member(1n),
    member(2n),
    member(3n, EMPTY_BYTES),
    member(4n, EMPTY_BYTES, []),
  ]);
  const roster = new Roster(members);
  const admission = new Admission(roster);
  const inbound = (hello: Hello) => admission.check(hello, false)?.code ?? null;
  const dialled = (hello: Hello) => admission.check(hello, true)?.code ?? null;
  return { members, roster, inbound, dialled };
}

Deno.test("Admission admits a member only with its published storage ID", () => {
  const { inbound, dialled } = prepare();
  assertEquals([inbound(hello(2n)), dialled(hello(2n))], [null, null]);
  assertEquals(inbound(hello(2n, OTHER)), CloseCode.WrongStorage);
  assertEquals(dialled(hello(2n, OTHER)), CloseCode.WrongStorage);
});

Deno.test("Admission admits an unstarted member only after reaching it at its URL", () => {
  const { inbound, dialled } = prepare();
  assertEquals(inbound(hello(3n, OTHER)), CloseCode.NotDialledYet);
  assertEquals(dialled(hello(3n)), null);
  assertEquals([inbound(hello(3n)), inbound(hello(3n, OTHER))], [null, CloseCode.NotDialledYet]);
});

Deno.test("Admission trusts a member without a URL until it has published its storage ID", () => {
  const { members, inbound } = prepare();
  assertEquals([inbound(hello(4n)), inbound(hello(4n, OTHER))], [null, null]);
  members.setAttributes({ id: 4n, name: "d", clientUrls: [], instanceId: OTHER });
  assertEquals([inbound(hello(4n)), inbound(hello(4n, OTHER))], [CloseCode.WrongStorage, null]);
});

Deno.test("Admission recognizes a storage that was upgraded with keys, once reached at its URL", () => {
  const { members, inbound, dialled } = prepare();
  assertEquals(inbound(hello(2n, OTHER, STORAGE)), CloseCode.NotDialledYet);
  assertEquals(dialled(hello(2n, OTHER, STORAGE)), null);
  assertEquals(inbound(hello(2n, OTHER, STORAGE)), null);
  members.setAttributes({ id: 2n, name: "b", clientUrls: [], instanceId: OTHER });
  assertEquals(inbound(hello(2n, OTHER, STORAGE)), null);
  // The former ID, which snapshots reveal, is useless after that.
  assertEquals(dialled(hello(2n, NONE, STORAGE)), CloseCode.WrongStorage);
});

Deno.test("Admission rejects removed members, and reports unknown peers to the roster", () => {
  const { members, roster, inbound, dialled } = prepare();
  let unknownCount = 0;
  roster.onUnknownPeer = () => unknownCount++;
  assertEquals(members.apply({ kind: "remove", id: 2n }), null);
  assertEquals(
    [inbound(hello(2n)), dialled(hello(2n))],
    [CloseCode.RemovedMember, CloseCode.RemovedMember],
  );
  assertEquals(
    [inbound(hello(5n)), dialled(hello(5n))],
    [CloseCode.UnknownMember, CloseCode.UnknownMember],
  );
  assertEquals(unknownCount, 2);
  roster.merge([member(5n)], 1);
  assertEquals([inbound(hello(5n)), inbound(hello(5n, OTHER))], [null, CloseCode.WrongStorage]);
});
