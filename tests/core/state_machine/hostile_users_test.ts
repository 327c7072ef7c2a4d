import { assert, assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { AuthCommand } from "../../../src/proto/auth_command.ts";
import { encodeToBytes } from "../../../src/proto/codec.ts";
import { type Command, CommandKind, encodeNumberBody } from "../../../src/proto/command.ts";
import { Login } from "../../../src/proto/login.ts";
import * as make from "./batches.ts";
import { sized } from "../../support/size.ts";

/** Names that sometimes exist, and hostile ones. */
const name = fc.oneof(
  fc.constantFrom("root", "ann", "bob", "", "\0", "__proto__", "constructor", "a\nb"),
  fc.string({ unit: "binary", maxLength: 8 }),
);
const key = fc.oneof(fc.constant(new Uint8Array()), fc.uint8Array({ maxLength: 4 }));
const perm = fc.record({ permType: fc.integer({ min: 0, max: 9 }), key, rangeEnd: key });
const hashedPassword = fc.oneof(
  fc.constant(btoa("x")),
  fc.string({ unit: "binary", maxLength: 12 }),
);
const options = fc.option(fc.record({ noPassword: fc.boolean() }), { nil: undefined });
const user = fc.record({ name, password: fc.string(), hashedPassword });

/** Auth changes that bypassed API validation, as a compromised member could propose them. */
const change: fc.Arbitrary<AuthCommand> = fc.oneof(
  fc.constant({}),
  fc.tuple(user, options).map(([user, options]) => ({
    userAdd: options === undefined ? user : { ...user, options },
  })),
  user.map((userChangePassword) => ({ userChangePassword })),
  name.map((name) => ({ userDelete: { name } })),
  fc.record({ user: name, role: name }).map((userGrantRole) => ({ userGrantRole })),
  fc.record({ name, role: name }).map((userRevokeRole) => ({ userRevokeRole })),
  name.map((name) => ({ roleAdd: { name } })),
  name.map((role) => ({ roleDelete: { role } })),
  fc.tuple(name, fc.option(perm, { nil: undefined })).map(([name, perm]) => ({
    roleGrantPermission: perm === undefined ? { name } : { name, perm },
  })),
  fc.record({ role: name, key, rangeEnd: key }).map((roleRevokePermission) => ({
    roleRevokePermission,
  })),
);
const kind = fc.constantFrom(
  CommandKind.Auth,
  CommandKind.AuthEnable,
  CommandKind.AuthDisable,
  CommandKind.TokenSecret,
  CommandKind.Put,
  CommandKind.Txn,
  CommandKind.LeaseRevoke,
);
const command: fc.Arbitrary<Command> = fc.oneof(
  {
    arbitrary: change.map((change) =>
      commandOf(CommandKind.Auth, encodeToBytes(AuthCommand, change))
    ),
    weight: 5,
  },
  fc.tuple(kind, fc.uint8Array({ maxLength: 90 })).map(([kind, body]) => commandOf(kind, body)),
);
const login = fc.oneof(fc.constant<number>(Login.Internal), fc.maxSafeNat());

function commandOf(kind: CommandKind, body: Uint8Array): Command {
  return { kind, body, identity: null };
}

Deno.test("Machine.apply() survives arbitrary auth commands, and the result can be restored", async () => {
  const property = fc.property(
    fc.array(fc.tuple(login, command), { maxLength: 40 }),
    (requested) => {
      const machine = new Machine();
      const level = commandOf(CommandKind.Level, encodeNumberBody(3));
      const root = { name: "root", password: "", hashedPassword: btoa("x") };
      const first = [{ userAdd: root }, { userGrantRole: { user: "root", role: "root" } }]
        .map((change) => commandOf(CommandKind.Auth, encodeToBytes(AuthCommand, change)));
      const own = [level, ...first, commandOf(CommandKind.AuthEnable, new Uint8Array())];
      const all = [...own.map((command) => [Login.Internal, command] as const), ...requested];
      all.forEach(([login, command], i) =>
        machine.apply(make.batch([{ ...command, login }], { origin: 1n, number: i + 1 }))
      );
      const { auth } = machine;
      for (const name of auth.users()) {
        const login = auth.loginOf(name, true);
        assert(login !== null);
        const rights = auth.rightsOf(login);
        assert(typeof rights !== "string");
        assertEquals(rights.mayRead(Uint8Array.of(97), new Uint8Array()) || !rights.isRoot, true);
      }
      // While authentication is enabled, a root user must exist who can disable it.
      if (auth.isEnabled) assertEquals(auth.checkEnable(), null);
      assertEquals(make.restarted(machine).hash(), machine.hash());
    },
  );
  await fc.assert(property, { numRuns: sized(50, 500), seed: 17 });
});
