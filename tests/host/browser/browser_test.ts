import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { authEnable, connect, memberList, Roles, Users } from "../../../src/client/mod.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { ChromiumPage } from "../../support/chromium.ts";
import { isLive, localNames, run, type Status } from "./driven_page.ts";
import { Site, WORKER } from "./site.ts";
import { until } from "../../support/until.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { lacks } from "../../support/programs.ts";

const ignore = lacks("chromium");
const PAGE = new URL("page.ts", import.meta.url);
const ROOT = { user: "root", password: "root's password" };
const ANN = { user: "ann", password: "ann's password" };

Deno.test(
  "openBrowserReplica() replicates two of a thousand prefixes in Chromium",
  { ignore },
  async (t) => {
    await using cluster = new LocalCluster(1, ["--storage", "memory", "--cors", "*"]);
    const [site] = await Promise.all([
      Site.open({ "/page.js": PAGE, "/worker.js": WORKER }),
      cluster.start(),
    ]);
    await using _site = site;
    const [server] = cluster.members;
    {
      await using anonymous = connect(server.clientUrl);
      const [roles, users] = [new Roles(anonymous), new Users(anonymous)];
      await roles.add("two");
      for (const prefix of ["p7/", "p8/"]) await roles.grant("two", "readwrite", { prefix });
      for (const [{ user, password }, role] of [[ANN, "two"], [ROOT, "root"]] as const) {
        await users.add(user, password);
        await users.grant(user, role);
      }
      await authEnable(anonymous);
    }
    await using servers = connect(server.clientUrl, { ...ROOT, deadlineMs: 60_000 });
    await Promise.all(
      Array.from({ length: 1_000 }, (_, i) => servers.put(`p${i}/key`, `${i}`)),
    );
    /** The token that the site's server would give its visitor. */
    const tokenOf = async ({ user: name, password }: typeof ANN) => {
      const response = await server.call<{ token: string }>("/v3/auth/authenticate", {
        name,
        password,
      });
      return response!.token;
    };
    const profile = tempDirectory();
    let chromium = await ChromiumPage.open(profile, site.url);
    let { page } = chromium;
    try {
      await t.step("rejects a missing or invalid token", async () => {
        assertStringIncludes(
          await run<string>(page, "open", server.clientUrl, { token: "none" }),
          "KvorumError: etcdserver: invalid auth token",
        );
        assertStringIncludes(
          await run<string>(page, "open", server.clientUrl),
          "user name is empty",
        );
      });

      await t.step("holds what its user may read, and is not a member", async () => {
        const open = () => run(page, "open", server.clientUrl, ANN);
        assertEquals(await open(), "open");
        assertEquals(await localNames(page, "p7/"), ["p7/key"]);
        assertEquals(await run(page, "get", "p8/key"), "8");
        assertEquals(await run(page, "tryToGet", "p9/key"), "PERMISSION_DENIED");
        assertEquals((await memberList(servers)).length, 1);
        await run(page, "put", "p7/page", "1");
        assertEquals(await localNames(page, "p7/"), ["p7/key", "p7/page"]);
        assertEquals((await servers.get("p7/page"))?.text(), "1");
        assertEquals(await run(page, "lock", "p8/lock"), true);
        await run(page, "close");
        assertEquals(await run(page, "forget"), "forgotten");
        assertEquals(
          await run(page, "open", server.clientUrl, { token: await tokenOf(ANN) }),
          "open",
        );
        assertEquals(await localNames(page, "p7/"), ["p7/key", "p7/page"]);
      });

      await t.step("serves reads offline, and misses no event afterwards", async () => {
        await run(page, "watch", "p7/w");
        await servers.put("p7/w0", "");
        await until(async () => (await run<string[]>(page, "seen")).length === 1);
        await until(() => isLive(page));
        Deno.kill(server.pid, "SIGSTOP");
        try {
          await until(async () => !await isLive(page));
          const { ageMs, reason } = await run<Status>(page, "status");
          assert(ageMs > 0 && ageMs < 60_000 && reason !== "", `${ageMs} ${reason}`);
          assertEquals(await localNames(page, "p7/w"), ["p7/w0"]);
          const code = await run<string>(page, "tryToGet", "p7/w0", 100);
          assert(["DEADLINE_EXCEEDED", "UNAVAILABLE"].includes(code), code);
        } finally {
          Deno.kill(server.pid, "SIGCONT");
        }
        await servers.put("p7/w1", "");
        await until(async () => (await run<string[]>(page, "seen")).join() === "p7/w0,p7/w1");
      });

      await t.step("is shared by two tabs, and taken over when one closes", async () => {
        const other = await page.context().newPage();
        await other.goto(site.url);
        const token = await tokenOf(ANN);
        assertEquals(await run(other, "open", server.clientUrl, { token }), "open");
        assertEquals([await run(page, "isHolder"), await run(other, "isHolder")], [true, false]);
        await run(other, "put", "p7/other", "1");
        await run(other, "watch", "p7/w");
        await until(async () => (await run<string[]>(other, "seen")).length === 2);
        await page.close();
        page = other;
        await until(() => run(page, "isHolder"));
        await servers.put("p7/w2", "");
        await until(async () => (await run<string[]>(page, "seen")).join() === "p7/w0,p7/w1,p7/w2");
        await until(() => isLive(page));
      });

      await t.step("opens its stored copy after the browser was killed", async () => {
        const { revision } = await servers.put("p8/kept", "");
        // Wait for the save, which follows a change after a short delay.
        await until(async () => await run<number>(page, "storedRevision") >= revision);
        const renewed = await tokenOf(ANN);
        await chromium.kill();
        Deno.kill(server.pid, "SIGSTOP");
        try {
          chromium = await ChromiumPage.open(profile, site.url);
          page = chromium.page;
          assertEquals(
            await run(page, "open", server.clientUrl, { token: renewed }),
            "open",
          );
          assertEquals(await localNames(page, "p8/"), ["p8/kept", "p8/key"]);
          const { state, ageMs } = await run<Status>(page, "status");
          assert(state === "catching up" && ageMs > 0, `${state} ${ageMs}`);
          await run(page, "close");
        } finally {
          Deno.kill(server.pid, "SIGCONT");
        }
        const token = await tokenOf(ANN);
        assertEquals(await run(page, "open", server.clientUrl, { token }), "open");
        await until(() => isLive(page));
      });

      await t.step("drops revoked keys from memory and storage", async () => {
        await new Roles(servers).revoke("two", { prefix: "p7/" });
        await until(async () => await run(page, "tryToGet", "p7/key") === "PERMISSION_DENIED");
        assertEquals(await localNames(page, "p8/"), ["p8/kept", "p8/key"]);
        await new Users(servers).revoke("ann", "two");
        await until(async () => (await run<Status>(page, "status")).state === "refused");
        await until(async () => await run<number>(page, "storedRevision") === 0);
      });
      await run(page, "close");
    } finally {
      await chromium.close();
    }
  },
);
