/** `kvorum lock` when its lease is about to expire. The session runs in virtual time. */
import { assertEquals, assertRejects, assertStringIncludes, assertThrows } from "@std/assert";
import { CommandError } from "../../../src/base/command_error.ts";
import { connect } from "../../../src/client/mod.ts";
import { LOCK_COMMANDS } from "../../../src/server/cli/locks/lock_commands.ts";
import { parseBackend } from "../../../src/server/flags/backend_flags.ts";
import { parseFlags } from "../../../src/server/flags/flags.ts";
import { LocalMember } from "../../support/local_member.ts";
import { ServedMember } from "../../support/served_member.ts";
import { IS_WINDOWS } from "../../support/system.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { VirtualTime } from "../../support/virtual_time.ts";
import { FakeTerminal } from "./fake_terminal.ts";

const LOCK = LOCK_COMMANDS.find(({ name }) => name === "lock")!;
/** With the default TTL of 60 s, a program must begin to stop after 50 s without a renewal. */
const OUTAGE_MS = 51_000;

/** The command with a member of its own. Its renewals wait until the test resolves `renewal`. */
function setUp() {
  const resources = new AsyncDisposableStack();
  const served = resources.use(new ServedMember(new LocalMember()));
  const client = resources.use(connect(served.url, { deadlineMs: 60_000 }));
  const [time, terminal] = [new VirtualTime(), new FakeTerminal()];
  const renewal = Promise.withResolvers<number>();
  // The connection keeps the real clock.
  Object.defineProperty(client, "clock", { value: time });
  client.leases.renew = () => renewal.promise;
  const flags = parseFlags(LOCK.flags, []);
  const lock = (rest: string[], onWaiting = () => {}, done = (_key: string) => {}) =>
    LOCK.run({
      args: ["job"],
      rest,
      flags,
      terminal,
      client: () => client,
      progress: onWaiting,
      done,
    });
  return Object.assign(resources, { client, time, terminal, renewal, lock });
}

Deno.test("lock starts no program on a lease that is about to expire", async () => {
  await using it = setUp();
  // An attempt to start this program would fail with another message.
  const locking = it.lock(["./missing-program"], () => it.time.advance(OUTAGE_MS));
  await assertRejects(() => locking, CommandError, "lease could not be renewed");
  assertEquals((await it.client.range({ prefix: "job/" })).count, 0);
});

Deno.test("lock fails if a late renewal has stopped a program that exits with 0", {
  ignore: IS_WINDOWS,
}, async () => {
  await using it = setUp();
  const script = "trap 'exit 0' TERM; echo started; while kill -0 $PPID; do sleep 0.1; done";
  const failure = assertRejects(() => it.lock(["sh", "-c", script]), CommandError);
  await Promise.race([it.terminal.until("started"), failure]);
  await it.time.pass(OUTAGE_MS);
  it.renewal.resolve(60);
  assertStringIncludes(
    (await failure).message,
    "not renewed in time, so the program was told to stop. It exited with code 0",
  );
});

Deno.test(
  "lock fails if its key was deleted while the program ran",
  { ignore: IS_WINDOWS },
  async () => {
    for (const isShort of [true, false]) {
      await using it = setUp();
      const done = `${tempDirectory()}/done`;
      const script = `echo started; until [ -e '${done}' ]; do sleep 0.1; done`;
      const locking = it.lock(["sh", "-c", script]);
      const failure = assertRejects(
        () => locking,
        CommandError,
        "a key under its name was deleted",
      );
      await Promise.race([it.terminal.until("started"), failure]);
      await it.client.delete({ prefix: "job/" });
      // A longer program is stopped without a renewal, although no time passes.
      if (isShort) Deno.writeTextFileSync(done, "");
      await failure;
    }
  },
);

Deno.test("lock without a program ends as soon as its lease is revoked", async () => {
  await using it = setUp();
  const isHeld = Promise.withResolvers<string>();
  const failure = assertRejects(() => it.lock([], () => {}, isHeld.resolve), CommandError, "lost");
  await it.client.leases.revoke((await it.client.get(await isHeld.promise))!.lease);
  await failure;
});

Deno.test("lock takes the option lockClockErrorMs only with --backend", () => {
  const parse = (...args: string[]) => parseBackend(parseFlags(LOCK.flags, args), []);
  const [backend, margin] = ["--backend=sqlite:app.db", "--backend-lock-clock-error=5s"];
  assertEquals(parse(backend)?.lockClockErrorMs, undefined);
  assertEquals(parse(backend, margin)?.lockClockErrorMs, 5_000);
  assertThrows(() => parse(margin), CommandError, "requires --backend");
});
