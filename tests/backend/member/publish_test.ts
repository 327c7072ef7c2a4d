import { assertEquals } from "@std/assert";
import { STORAGE_ID_BYTES } from "../../../src/base/storage_identity.ts";
import { decodeMemberAttributes } from "../../../src/core/state_machine/member.ts";
import type { Machine } from "../../../src/core/state_machine/machine.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import type { MemberIdentity } from "../../../src/backend/member/membership/identity.ts";
import { publishAttributes } from "../../../src/backend/member/membership/publish.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { settle } from "../../support/virtual_time.ts";

const [ID, OTHER_ID] = [7, 8].map((byte) => new Uint8Array(STORAGE_ID_BYTES).fill(byte));
const OWN = { name: "a", clientUrls: ["http://a", "http://b"] };

/** Records what a member publishes when the member table has `known` for it. */
async function published(known: object | undefined, responses: (string | null)[] = [null]) {
  const clock = new ManualClock();
  const recorded: string[] = [];
  const member = {
    machine: { members: { get: () => known } } as unknown as Machine,
    ready: Promise.resolve(true),
    propose: (_: unknown, body: Uint8Array) => {
      const { name, clientUrls } = decodeMemberAttributes(body);
      recorded.push(`${name} ${clientUrls} at ${clock.nowMs()}`);
      const reason = responses.shift() ?? null;
      if (reason === "stopped" || reason === "timed out") {
        return Promise.reject(new MemberError(reason, "The write was not agreed on"));
      }
      return Promise.resolve({ reason: reason as null, response: null, revision: 1 });
    },
  };
  const identity = { memberId: 1n, storageIdentity: { id: ID } } as unknown as MemberIdentity;
  let isOver = false;
  publishAttributes(member, identity, OWN, clock).then(() => isOver = true);
  for (let ms = 0; ms < 5_000; ms += 500) {
    await settle();
    clock.advance(500);
  }
  return { recorded, isOver };
}

Deno.test("publishAttributes() publishes only changed attributes, and retries until it succeeds", async () => {
  const recorded = "a http://a,http://b at";
  const known = { ...OWN, instanceId: ID };
  assertEquals(await published(known), { recorded: [], isOver: true });
  const others = [
    undefined,
    { ...known, name: "b" },
    { ...known, instanceId: OTHER_ID },
    { ...known, clientUrls: ["http://a"] },
    { ...known, clientUrls: ["http://a", "http://c"] },
  ];
  for (const other of others) {
    assertEquals(await published(other), { recorded: [`${recorded} 0`], isOver: true });
  }
  assertEquals(await published(undefined, ["timed out", "corrupt", null]), {
    recorded: [0, 1_000, 2_000].map((ms) => `${recorded} ${ms}`),
    isOver: true,
  });
  assertEquals(await published(undefined, ["stopped"]), {
    recorded: [`${recorded} 0`],
    isOver: true,
  });
});
