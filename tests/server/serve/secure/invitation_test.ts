import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  fingerprintOf,
  INVITATION_SECONDS,
  isInvited,
  readInvitation,
  writeInvitation,
} from "../../../../src/server/serve/secure/invitation.ts";
import { generateAuthority } from "../../../../src/server/serve/secure/secure_folder.ts";

const NOW_MS = 1_800_000_000_000;

Deno.test("isInvited() accepts only this cluster's invitations, for one hour", async () => {
  const [ours, theirs] = [await generateAuthority(), await generateAuthority()];
  const { address, fingerprint, secret } = readInvitation(
    writeInvitation(ours, "10.0.0.1:2379", NOW_MS),
  );
  assertEquals(address, "10.0.0.1:2379");
  assertEquals(fingerprint, fingerprintOf(ours.cert).slice());
  const endMs = NOW_MS + INVITATION_SECONDS * 1_000;
  assert(isInvited(ours, secret, NOW_MS));
  assert(isInvited(ours, secret, endMs - 1));
  assert(!isInvited(ours, secret, endMs));
  assert(!isInvited(theirs, secret, NOW_MS));
  for (let i = 0; i < secret.length; i++) {
    const other = secret[i] === "0" ? "1" : "0";
    assert(!isInvited(ours, secret.slice(0, i) + other + secret.slice(i + 1), NOW_MS), `${i}`);
  }
  for (const none of ["", secret.slice(2), `${secret}00`, "x".repeat(40)]) {
    assert(!isInvited(ours, none, NOW_MS));
  }
});

Deno.test("readInvitation() rejects malformed invitations", async () => {
  const text = writeInvitation(await generateAuthority(), "[::1]:2379", NOW_MS);
  assertEquals(readInvitation(` ${text}\n`).address, "[::1]:2379");
  for (const none of ["", "10.0.0.1:2379", text.slice(0, -1), `https://${text}`]) {
    assertThrows(() => readInvitation(none), Error, "--join must be a complete invitation");
  }
});
