// Compares `kvorum user`, `role` and `auth` with Debian's etcdctl, each on its own cluster.
import { assert, assertEquals, assertMatch, assertStringIncludes, assertThrows } from "@std/assert";
import { fileURLToPath } from "node:url";
import { ctl } from "../../../src/server/cli/ctl.ts";
import { readSecret } from "../../../src/server/cli/io/password_prompt.ts";
import { CommandError } from "../../../src/base/command_error.ts";
import { GuardedMember, PASSWORD } from "../../api/users.ts";
import { lacks } from "../../support/programs.ts";
import { ServedMember } from "../../support/served_member.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { withTypedPassword } from "../../support/typed_password.ts";
import { etcdctl } from "../../etcdctl/etcdctl.ts";
import { CliRunner, FakeTerminal } from "./fake_terminal.ts";

const QUICK = ["--storage", "memory", "--heartbeat-interval", "10", "--election-timeout", "50"];

/** Command lines, split at spaces. Text after `<` is sent to stdin. */
const LINES = `
user add root:secret
user add ann --new-user-password x
user add ann:y
user add bob --no-password
user add carol --interactive=false < pw
user add dan:pw1
user passwd dan --interactive=false < pw2
user passwd nobody --interactive=false < pw2
user list
user get nobody
role list
role add shop
role add shop
role get shop
role get nothing
role grant-permission shop readwrite orders/ --prefix
role grant-permission shop READ a
role grant-permission shop write b c
role grant-permission shop read z --from-key
role grant-permission shop read  --from-key
role grant-permission shop write b d
role grant-permission shop write d b
role grant-permission nothing write b c
role get shop
user grant-role ann shop
user grant-role ann nothing
user get ann
user get ann --detail
role revoke-permission shop a
role revoke-permission shop a
role revoke-permission shop b c
role revoke-permission shop z --from-key
role revoke-permission shop  --prefix
role get shop
auth disable
auth enable
role list
user get root
put a 1
user list
--user ann:x put orders/1 paid
--user ann --password x get orders/ --prefix
--user ann:x get a
--user ann:wrong get orders/1
--user ann:x user get ann
--user ann:x user get bob
--user ann:x role get shop
--user ann:x user list
--user bob:x get a
--user carol:pw user get carol
--user dan:pw2 user get dan
--user root:secret user delete root
--user root:secret user revoke-role root root
--user root:secret user revoke-role ann shop
--user root:secret user revoke-role ann shop
--user root:secret role delete shop
--user root:secret role delete shop
--user root:secret user delete bob
--user root:secret user list
--user root:secret role list
--user root:secret auth disable
get orders/1
`.trim().split("\n");

Deno.test({
  name: "kvorum user, role and auth behave and print like etcdctl",
  ignore: lacks("etcdctl"),
  async fn() {
    await using ours = new LocalCluster(1, QUICK);
    await using theirs = new LocalCluster(1, QUICK);
    await Promise.all([ours.start(), theirs.start()]);
    const cli = new CliRunner(ours.members[0].clientUrl);
    for (const line of LINES) {
      const [command, stdin = ""] = line.split(" < ");
      const args = command.split(" ");
      const expected = await etcdctl(theirs.members[0].clientUrl, { args, stdin });
      const { code, text, stderr } = await cli.run(args, stdin);
      // etcdctl prints log lines before the error.
      const error = expected.stderr.trimEnd().split("\n").at(-1)!
        .replace(/^Error: (rpc error: code = \w+ desc = )?/, "kvorum: ");
      assertEquals([code === 0, text], [expected.code === 0, expected.stdout], line);
      assert(code === 0 ? stderr === "" : stderr.startsWith(error), `${line}: ${stderr}`);
    }
  },
});

/** Runs a test against a member with authentication enabled. */
async function withAuth(run: (url: string) => Promise<void>): Promise<void> {
  const member = await GuardedMember.with({ ann: [["READWRITE", "orders/", "orders0"]] });
  await using served = new ServedMember(member);
  await run(served.url);
}

Deno.test("kvorum prompts only for a missing password", () =>
  withAuth(async (url) => {
    const run = async (line: string, options: ConstructorParameters<typeof FakeTerminal>[0]) => {
      const env = { KVORUM_ENDPOINTS: url, ...options?.env };
      const terminal = new FakeTerminal({ ...options, env });
      const code = await ctl(line.split(" "), terminal);
      return { code, terminal };
    };
    const secrets = [PASSWORD];
    const prompted = await run("put orders/1 paid --user ann", { secrets });
    assertEquals([prompted.code, prompted.terminal.prompts], [0, ["Password: "]]);
    for (
      const env of [
        { KVORUM_USER: "ann", KVORUM_PASSWORD: PASSWORD },
        { ETCDCTL_USER: `ann:${PASSWORD}` },
      ]
    ) {
      const { code, terminal } = await run("get orders/1", { env });
      assertEquals([code, terminal.text, terminal.prompts], [0, "orders/1\npaid\n", []]);
    }
    const noPrompt = await run("get orders/1 --user ann", {});
    assertEquals([noPrompt.code, noPrompt.terminal.text], [1, ""]);

    const root = { KVORUM_USER: "root", KVORUM_PASSWORD: PASSWORD };
    const added = await run("user add bob", { env: root, secrets: ["new", "new"] });
    assertEquals([added.code, added.terminal.text], [0, "User bob created\n"]);
    assertEquals(added.terminal.prompts, [
      "Password of bob: ",
      "Type password of bob again for confirmation: ",
    ]);
    const mistyped = await run("user passwd bob", { env: root, secrets: ["one", "two"] });
    assertStringIncludes(mistyped.terminal.stderr, "do not match");
    const empty = await run("user passwd bob", { env: root, secrets: [""] });
    assertStringIncludes(empty.terminal.stderr, "empty");
    const bob = { KVORUM_USER: "bob:new" };
    assertEquals((await run("user get bob", { env: bob })).terminal.text, "User: bob\nRoles:\n");
    const json = await run("user get ann --detail --json", { env: root });
    assertEquals(JSON.parse(json.terminal.text), {
      user: "ann",
      roles: [{
        role: "ann",
        permissions: [{ access: "readwrite", key: "orders/", rangeEnd: "orders0" }],
      }],
    });
  }));

Deno.test("kvorum reads piped passwords, and prompts on the terminal when the pipe has data", {
  ignore: lacks("script"),
}, () =>
  withAuth(async (url) => {
    const program = fileURLToPath(new URL("../../../src/server/main.ts", import.meta.url));
    const permissions = "--allow-net --allow-read --allow-write --allow-run --allow-env";
    const kvorum = `'${Deno.execPath()}' run -q ${permissions} '${program}' --endpoints ${url}`;
    const shell = (line: string) => withTypedPassword(line, PASSWORD);
    const both = `printf '${PASSWORD}\\r\\nnew one' | ${kvorum} user add bob --user root`;
    assertEquals(await shell(both), "User bob created\n");
    assertEquals(await shell(`echo paid | ${kvorum} put orders/1 --user ann`), "Password: \nOK\n");
    const cli = new CliRunner(url);
    assertEquals((await cli.run(["user", "get", "bob", "--user=bob:new one"])).code, 0);
    const { text } = await cli.run(["get", "orders/1", `--user=ann:${PASSWORD}`]);
    assertEquals(text, "orders/1\npaid\n\n");
  }));

Deno.test("kvorum logs in for every command that contacts a cluster", () =>
  withAuth(async (url) => {
    const cli = new CliRunner(url);
    const copy = await Deno.makeTempFile({ prefix: "kvorum-copy-" });
    const root = ["--user", "root", "--password", PASSWORD];
    for (
      const line of [
        `snapshot save ${copy}`,
        "status",
        "member list",
        "lease grant 60",
        "lock job echo in",
        "kv list",
        "alarm list",
        "compact 1",
      ]
    ) {
      const anonymous = await cli.run(line.split(" "));
      assertEquals(anonymous.code, 1, line);
      assertMatch(anonymous.text + anonymous.stderr, /user name is empty|name a user/, line);
      const { code, stderr } = await cli.run([...line.split(" "), ...root]);
      assertEquals([code, stderr], [0, ""], line);
    }
    assert((await Deno.stat(copy)).size > 0);
    await Deno.remove(copy);
  }));

Deno.test("readSecret() reads a line and applies editing keys", () => {
  const type = (text: string) => {
    const bytes = new TextEncoder().encode(text).values();
    return readSecret(() => bytes.next().value ?? 4);
  };
  assertEquals(type("pass word\r"), "pass word");
  assertEquals(type("no\x15paß\x7f\x7fü\n"), "pü");
  assertEquals(type("\x7f\x08a\n"), "a");
  for (const end of ["\x03", "\x04", ""]) {
    assertThrows(() => type(`secret${end}`), CommandError, "No password");
  }
  assertThrows(() => type("x".repeat(5_000)), CommandError, "too long");
});
