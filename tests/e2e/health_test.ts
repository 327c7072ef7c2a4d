/** Causes each failure in a real cluster, and expects it in the CLI, the log and the dashboard. */
import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import { connect, Lock, memberList, Session, status } from "../../src/client/mod.ts";
import { copySite } from "../support/built_site.ts";
import { axeViolations, isTooWide, openWithSlowAnimations } from "../dashboard/page_checks.ts";
import { CliRunner } from "../server/cli/fake_terminal.ts";
import { Authority, validity, writeFiles } from "../support/certificate_authority.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { KVORUM, LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";

const QUOTA_BYTES = 25_000_000;
/** Each run of `kvorum doctor` connects to every member, and with a password also logs in. */
const DOCTOR_INTERVAL_MS = 500;
const FAULTY_DISK = new URL("../server/serve/monitoring/faulty_disk.ts", import.meta.url).href;
const PROGRAM = [KVORUM[0], "run", "--preload", FAULTY_DISK, ...KVORUM.slice(2)] as const;

Deno.test("A cluster reports its health problems", { ignore: lacks("chromium") }, async (t) => {
  const [site, tls] = [tempDirectory(), tempDirectory()];
  const authority = await Authority.create("test");
  const certify = async (fromDays: number, toDays: number) =>
    await writeFiles(tls, await authority.issue(validity(fromDays, toDays)), authority);
  const { certFile, keyFile, trustedCaFile } = await certify(-1, 90);
  await using cluster = new LocalCluster(3, [
    `--dashboard=${site}`,
    `--quota-backend-bytes=${QUOTA_BYTES}`,
    "--auto-compaction-retention=0",
    `--peer-cert-file=${certFile}`,
    `--peer-key-file=${keyFile}`,
    `--peer-trusted-ca-file=${trustedCaFile}`,
    "--election-timeout=3000",
  ], PROGRAM);
  await Promise.all([
    copySite(site),
    cluster.start(),
  ]);
  const leader = await cluster.leader();
  const [second, third] = cluster.members.filter((one) => one !== leader);
  await using client = connect(leader.clientUrl, { deadlineMs: 60_000 });
  const operator = new CliRunner(leader.clientUrl);
  await using chromium = await ChromiumPage.open(tempDirectory(), "about:blank");
  const { page } = chromium;
  await openWithSlowAnimations(page, leader.clientUrl);
  const health = page.getByRole("region", { name: "Health" });
  const doctor = (...flags: string[]) => operator.run(["doctor", "--command-timeout=2s", ...flags]);

  /** Runs `kvorum doctor` until its result matches, and returns that run's output. */
  const untilDoctor = async (matches, ...flags: string[]): Promise<string> => {
    let result;
    await until(async () => matches(result = await doctor(...flags)), DOCTOR_INTERVAL_MS)
      .catch((cause) => Promise.reject(new Error(`${matches}: ${result?.text}`, { cause })));
    return result.text;
  };
  const operate = (line: string) => operator.succeeds(`${line} --command-timeout=60s`);
  /** Waits for a problem in `kvorum doctor`, on the dashboard and in the log of `member`. */
  const expect = async (kind: string, message: RegExp, member = leader) => {
    const report = new RegExp(`\\[${kind}\\] ${message.source}.*\n  Next step: \\w`);
    await untilDoctor(({ code, text }) => code === 1 && report.test(text));
    await health.getByText(message).waitFor();
    assertMatch(await member.line(`"msg":"health problem","kind":"${kind}"`), message);
  };

  await t.step("none in a healthy cluster", async () => {
    const text = await untilDoctor(({ code }) => code === 0);
    assertEquals(text, "Healthy: checked 3 members, found no problems\n");
    await health.getByText("Healthy").waitFor();
  });

  await t.step("the dashboard lists lock holders, leases and read replicas", async () => {
    await using session = await Session.open(client, { ttlSeconds: 60 });
    const lock = await Lock.acquire(session, "jobs/<b>");
    const id = session.lease.toString(16);
    await page.getByRole("link", { name: "Locks" }).click();
    await page.getByRole("table", { name: "jobs/<b>" })
      .getByRole("row", { name: `Holder exclusive ${id} ${lock.token}` }).waitFor();
    await page.getByLabel("Lock name").fill("other");
    await page.keyboard.press("Enter");
    await page.getByText("This lock is free.").waitFor();
    await page.getByRole("link", { name: "Leases" }).click();
    await page.getByRole("row", { name: new RegExp(`^${id} \\d+ of 60 s jobs/`) }).waitFor();
    await page.getByRole("link", { name: "Overview" }).click();
    await page.getByRole("button", { name: "Start read replica" }).click();
    await page.locator('[data-label="read replicas"]', { hasText: "1" }).waitFor();
    await page.setViewportSize({ width: 360, height: 740 });
    assert(!await isTooWide(page));
    const table = 'document.querySelector(".members .table-scroll")';
    assertEquals(await page.evaluate(`${table}.scrollWidth - ${table}.clientWidth`), 0);
    await page.getByRole("button", { name: "Stop and delete" }).click();
  });

  await t.step("a certificate that expires soon", async () => {
    await certify(-90, 2);
    await expect(
      "certificate",
      new RegExp(`Certificate --peer-cert-file of ${leader.name} expires`),
    );
    await certify(-1, 90);
    await leader.line('"msg":"health problem ended","kind":"certificate"');
  });

  await t.step("a quota that is 80% full, then full", async () => {
    const put = () => client.put("k", new Uint8Array(500_000));
    while ((await status(client)).dbBytes < 0.8 * QUOTA_BYTES) await put();
    await expect("quota-high", /Storage quota is [89]\d% full/);
    await assertRejects(
      async () => {
        for (;;) await put();
      },
      Error,
      "space exceeded",
    );
    await expect("quota-full", /Storage quota exceeded/);
    assertStringIncludes(await operate("status"), "Storage quota exceeded");
    await until(async () => (await axeViolations(page)).length === 0);
    await operate(`compact ${(await client.delete("k")).revision}`);
    await operate("defrag --cluster");
    await operate("alarm disarm");
    await untilDoctor(({ text }) => !text.includes("quota"));
  });

  await t.step("a corruption alarm", async () => {
    const { id } = (await memberList(client)).find(({ name }) => name === third.name)!;
    const alarm = { action: "ACTIVATE", alarm: "CORRUPT", memberID: `${id}` };
    await leader.call("/v3/maintenance/alarm", alarm);
    await expect("corruption", new RegExp(`Data corruption on ${third.name}`));
    await operate("alarm disarm");
  });

  await t.step("a hung disk, the lag that it causes, and a slow disk", async () => {
    const delay = `${cluster.dataDir(third)}.delay`;
    await Deno.writeTextFile(delay, "600000");
    await client.put("k", "v");
    await expect("disk-hung", new RegExp(`Disk of ${third.name} is hung`), third);
    await expect("member-lagging", new RegExp(`Member ${third.name} is \\d+ entr\\w+ behind`));
    await Deno.writeTextFile(delay, "0");
    await expect("disk-slow", new RegExp(`Disk of ${third.name} is slow`), third);
  });

  await t.step("a member that is down", async () => {
    await third.end("SIGKILL");
    await expect("member-down", new RegExp(`Member ${third.name} has been down since`));
    const json = await untilDoctor(({ text }) => text.includes('"member-down"'), "--json");
    const { problems } = JSON.parse(json);
    assertEquals(problems.filter(({ message }) => message.includes(third.name)).length, 1);
  });

  await t.step("a lost quorum, also on a page opened during the outage", async () => {
    await second.end("SIGKILL");
    await until(() => leader.lines.some((line) => line.includes('"kind":"no-quorum"')));
    await page.reload();
    await expect("no-quorum", /No quorum: n\d reaches 1 of 3 voting members and needs 2/);
    for (const { name } of [second, third]) {
      await page.getByRole("row", { name: `${name} unreachable` }).waitFor();
      await health.getByText(`Member ${name} has been down`).waitFor();
    }
    const listed = await operator.run(["member", "list", "--command-timeout=6s"]);
    assertEquals([listed.code, listed.text.match(/\bn\d\b/g)?.sort()], [1, ["n1", "n2", "n3"]]);
    for (const member of [second, third]) member.start();
    await untilDoctor(({ code }) => code === 0);
  });

  await t.step("only to authenticated users once authentication is enabled", async () => {
    await operate("user add root:password1");
    await operate("user add ann:password2");
    await operate("auth enable");
    await third.end("SIGKILL");
    const isDown = ({ text }) => text.includes(`Member ${third.name} has been down`);
    await untilDoctor(isDown, "--user=ann:password2");
    const anonymous = await doctor();
    assertEquals([anonymous.code, anonymous.text.includes("has been down")], [1, false]);
    assertEquals(await leader.call("/v3/maintenance/status", {}), null);

    await page.getByLabel("User", { exact: true }).fill("ann");
    await page.getByLabel("Password").fill("password2");
    await page.getByRole("button", { name: "Sign in" }).click();
    await page.getByRole("button", { name: "Sign out" }).waitFor();
    await second.end("SIGKILL");
    await health.getByText("reaches 1 of 3 voting members").waitFor();
    const hasNoQuorum = ({ text }) => text.includes("[no-quorum]");
    const text = await untilDoctor(hasNoQuorum, "--user=ann:password2");
    assertStringIncludes(text, `[no-quorum] No quorum: ${leader.clientUrl} is running`);
    await page.getByRole("button", { name: "Sign out" }).click();
    await health.getByText("is running but has no leader").waitFor();
  });
});
