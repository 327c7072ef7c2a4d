import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { existsSync } from "node:fs";
import { freePorts } from "../support/free_ports.ts";
import { KVORUM } from "../support/local_cluster.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { SecureMember } from "./secure_member.ts";

const [COMMAND, ...ARGS] = KVORUM;

async function invitationOf({ dataDir }: SecureMember): Promise<string> {
  const args = [...ARGS.slice(0, -1), "invite", dataDir];
  const { stdout } = await new Deno.Command(COMMAND, { args }).output();
  return new TextDecoder().decode(stdout).trim().replace("kvorum serve --join ", "");
}

Deno.test("kvorum serve --secure serves no request before root exists, and --join adds a member", async () => {
  await using first = await SecureMember.with("a", ["--secure"]);
  first.start();
  // Without the CA a request fails before any I/O, and the loop below would only spin.
  await until(() => existsSync(`${first.dataDir}/secure/ca.pem`));
  const served: [number, string][] = [];
  for (let isOver = false; !isOver;) {
    isOver = first.lines.some((line) => line.includes("serving client traffic"));
    try {
      served.push(await first.request("/v3/kv/range", { key: "AA==", range_end: "AA==" }));
    } catch {
      // The server is not listening yet.
    }
  }
  assertEquals(served.filter(([status]) => status === 200), []);
  assertStringIncludes(served.at(-1)![1], "user name is empty");

  const password = first.file("root-password");
  assert(!first.lines.join().includes(password));
  const hint = JSON.parse(await first.line("to add a member"));
  assertEquals(hint.command, `kvorum invite ${first.dataDir}`);
  const token = await first.logIn(password);
  assertEquals((await first.request("/v3/kv/put", { key: "Zm9v", value: "YmFy" }, token))[0], 200);

  await using second = await SecureMember.with("b", ["--join", await invitationOf(first)]);
  second.start();
  await second.line("serving client traffic");
  const vote = JSON.parse(await second.line("promoted to voting member"));
  assertEquals([vote.members, vote["failures-tolerated"]], [2, 0]);
  const [status, text] = await second.request("/v3/kv/range", { key: "Zm9v" }, token);
  assertEquals([status, JSON.parse(text).kvs?.[0].value], [200, "YmFy"]);

  // Both restart with the same flags, and the root password is reset.
  await Promise.all([first.end("SIGKILL"), second.end("SIGKILL")]);
  Deno.writeTextFileSync(`${second.dataDir}/secure/new-root-password`, "open sesame");
  const from = second.lines.length;
  first.start();
  second.start();
  await second.line("serving client traffic", from);
  assert(await second.logIn("open sesame") !== "");
  assertEquals(await second.logIn(password), "");

  // The member restarts at a new address, without a `member update`.
  await second.end("SIGTERM");
  const before = second.lines.length;
  second.startElsewhere();
  const { now } = JSON.parse(await second.line("updated the peer URLs of this member", before));
  const root = await first.logIn("open sesame");
  assertStringIncludes((await first.request("/v3/cluster/member/list", {}, root))[1], now);
});

Deno.test("kvorum serve --join reports why it cannot join", async () => {
  await using first = await SecureMember.with("a", ["--secure"]);
  first.start();
  await first.line("serving client traffic");
  const invitation = await invitationOf(first);
  const [address, word] = invitation.split("/");
  const altered = (at: number) =>
    `${address}/${word.slice(0, at)}${word[at] === "A" ? "B" : "A"}${word.slice(at + 1)}`;
  const { "listen-peer-urls": [own] } = JSON.parse(await first.line("starting a Kvorum member"));
  const cases: [string, string, ...string[]][] = [
    // The peer URL belongs to an existing member, as after a disk failure.
    [invitation, "run kvorum member remove", "--initial-advertise-peer-urls", own],
    [altered(0), "is not a member of the inviting cluster"],
    [altered(40), "the invitation is invalid or expired"],
    [`127.0.0.1:${freePorts(1)[0]}/${word}`, "is unreachable"],
    ["127.0.0.1:1", "--join must be a complete invitation"],
  ];
  for (const [join, reason, ...more] of cases) {
    await using joiner = await SecureMember.with("b", ["--join", join, ...more]);
    joiner.start();
    assertEquals((await joiner.exited()).code, 1);
    assertStringIncludes(joiner.lines.join("\n"), reason);
  }

  await first.end("SIGTERM");
  first.start([...KVORUM, "--data-dir", first.dataDir]);
  assertEquals((await first.exited()).code, 1);
  assertStringIncludes(first.lines.at(-1)!, "start it with --secure again");
});

Deno.test("kvorum invite says which directory it needs", async () => {
  const args = [...ARGS.slice(0, -1), "invite"];
  const { code, stderr } = await new Deno.Command(COMMAND, { args, cwd: tempDirectory() }).output();
  assertEquals(code, 1);
  assertStringIncludes(new TextDecoder().decode(stderr), "kvorum invite DATA-DIR");
});
