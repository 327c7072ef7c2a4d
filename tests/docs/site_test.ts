/** Builds the manual's site below a path, and uses it in Chromium. */
import {
  assert,
  assertEquals,
  assertMatch,
  assertNotEquals,
  assertStringIncludes,
} from "@std/assert";
import { fileURLToPath } from "node:url";
import { buildManual } from "../../tools/docs/build_manual.ts";
import { staticFiles } from "../../tools/docs/static_files.ts";
import { isFile, sourceFiles } from "../../tools/source_files.ts";
import { isTooWide, LAPTOP, PHONE, picture } from "../dashboard/page_checks.ts";
import { exclusively } from "../runtimes/npm_program.ts";
import { CACHE } from "../support/cache.ts";
import { copySite } from "../support/built_site.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url)).slice(0, -1);
const BASE = "/kvorum/";

async function buildInto(output: string): Promise<void> {
  const workFolder = `${CACHE}/vitepress`;
  await exclusively(
    `${workFolder}.lock`,
    () => buildManual({ root: ROOT, output, workFolder, base: BASE, writePlayground: copySite }),
  );
}

/** The links, images and frames of the built pages that lead to no file or no anchor. */
function brokenLinksIn(site: string): string[] {
  const pages = new Map(
    sourceFiles(site, ".", /\.html$/).map((
      path,
    ) => [path, Deno.readTextFileSync(`${site}/${path}`)]),
  );
  assert(pages.size > 80, `The site has only ${pages.size} pages`);
  return [...pages].flatMap(([page, html]) =>
    [...html.matchAll(/<\w+ [^>]*?\b(?:href|src)="(?!\w+:)([^"]*)"/g)].filter(([, target]) => {
      const { pathname, hash } = new URL(target, `http://site${BASE}${page}`);
      const path = pathname.replace(/\/$/, "/index.html").slice(BASE.length);
      if (!pathname.startsWith(BASE) || !isFile(site, path)) return true;
      return hash !== "" && !pages.get(path)?.includes(` id="${hash.slice(1)}"`);
    }).map(([, target]) => `${page}: ${target}`)
  );
}

Deno.test("the lock file of the site's generator names no registry", () => {
  const lock = Deno.readTextFileSync(`${ROOT}/tools/docs/vitepress/package-lock.json`);
  assert(!lock.includes('"resolved"'), "Write it with npm's --omit-lockfile-registry-resolved");
});

Deno.test("the manual's site", { ignore: lacks("chromium") }, async (t) => {
  const site = tempDirectory();
  await buildInto(site);

  await t.step("has no broken link", () => assertEquals(brokenLinksIn(site), []));

  await t.step("lists the internals in its navigation", () => {
    const html = Deno.readTextFileSync(`${site}/start/install.html`);
    for (const path of ["repository/src/core/raft/README.html", "repository/CONTRIBUTING.html"]) {
      assertStringIncludes(html, `href="${BASE}${path}"`);
    }
  });

  await t.step("links a guide to the API reference of an export", () => {
    const html = Deno.readTextFileSync(`${site}/build/locks.html`);
    assertMatch(html, /href="[./]*reference\/api\/recipes\.html#queryLock"/);
  });

  await t.step("has the generated commands, flags, metrics and limits", () => {
    for (
      const [page, text] of [
        ["command", 'id="kvorum-role-grant-permission"'],
        ["flags", "--quota-backend-bytes</code></td>"],
        ["flags", "--unsafe-no-fsync</code></td>"],
        ["metrics", "etcd_server_has_leader</code></td><td>gauge</td>"],
        ["limits", "REQUEST_BYTES_MAX</code></td><td>1,572,864</td>"],
      ]
    ) {
      const html = Deno.readTextFileSync(`${site}/reference/${page}.html`);
      assertStringIncludes(html.replaceAll(/ data-column="[^"]*"/g, ""), text);
    }
  });

  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    staticFiles(site, BASE),
  );
  const url = `http://127.0.0.1:${server.addr.port}${BASE}`;

  await t.step("serves llms.txt, and the Markdown of each page that it lists", async () => {
    const targets = (await (await fetch(`${url}llms.txt`)).text()).match(/(?<=\]\()[^)]+/g)!;
    assertEquals(targets[0], "start/everyday_calls.md");
    for (const target of targets) {
      const response = await fetch(url + target);
      assertEquals(response.headers.get("content-type"), "text/markdown; charset=utf-8", target);
      assertMatch(await response.text(), /^# /m, target);
    }
  });

  await using chromium = await ChromiumPage.open(tempDirectory(), url);
  const { page } = chromium;
  page.setDefaultTimeout(120_000);
  const errors: string[] = [];
  page.on("pageerror", (error) => errors.push(error.message));
  await page.setViewportSize(LAPTOP);

  await t.step("finds a concept, an export, a method and a flag", async () => {
    for (
      const [query, target] of [
        ["linearizable", "start/concepts.html#consistency"],
        ["rateLimit", "reference/api/rate_limits.html#rateLimit"],
        ["KvorumClient.watch", "reference/api/#KvorumClient-watch"],
        ["peer-secret-file", "reference/flags.html#"],
      ]
    ) {
      await page.goto(url, { waitUntil: "networkidle" });
      await page.getByRole("button", { name: "Search" }).click();
      await page.locator("#localsearch-input").fill(query);
      const firstThree = ".VPLocalSearchBox .results li:nth-child(-n + 3)";
      const result = page.locator(`${firstThree} a[href^="${BASE}${target}"]`).first();
      await result.waitFor();
      await picture(page, `search_${query}`);
      await result.click();
      await page.waitForURL(({ href }) => href.startsWith(url + target));
    }
  });

  await t.step("puts the answer to a question or a pasted error first", async () => {
    await page.goto(url, { waitUntil: "networkidle" });
    await page.getByRole("button", { name: "Search" }).click();
    for (
      const [query, target] of [
        ["how do I run a job once", "build/jobs.html#run-a-job-once"],
        ["database space exceeded", "reference/errors.html#the-store-is-full"],
        [
          "KvorumError: kvorum: the store holds 2049976 bytes, the write needs 50262 and the quota " +
          "is 2000000: database space exceeded",
          "reference/errors.html#the-store-is-full",
        ],
        ["compare and swap", "build/keys.html#transactions"],
        ["replace a dead node without downtime", "operate/backup.html#replace-a-member"],
        ["connect ECONNREFUSED 127.0.0.1:2379", "reference/errors.html#cannot-connect"],
      ]
    ) {
      await page.locator("#localsearch-input").fill(query);
      const first = ".VPLocalSearchBox .results li:first-child";
      await page.locator(`${first} a[href="${BASE}${target}"]`).waitFor();
    }
  });

  await t.step("fits a phone", async () => {
    await page.setViewportSize(PHONE);
    for (const path of ["", "start/hosts.html", "reference/api/", "reference/flags.html"]) {
      await page.goto(url + path);
      assert(!await isTooWide(page), path);
    }
    await page.goto(`${url}start/hosts.html`);
    const table = page.locator(".vp-doc table").first();
    assert(await table.evaluate((it) => it.scrollWidth <= it.clientWidth), "The hosts are cut off");
    await picture(page, "hosts_phone");
    await page.goto(`${url}reference/errors.html`);
    assert(await table.evaluate((it) => it.scrollWidth <= it.clientWidth), "The fixes are cut off");
    await picture(page, "errors_phone");
    for (const path of ["repository/tests/chaos/README", "reference/benchmarks", "build/react"]) {
      await page.goto(`${url}${path}.html`);
      const cutOff = await page.locator(".vp-doc table").evaluateAll((all) =>
        all.filter((it) => it.scrollWidth > it.clientWidth).length
      );
      assertEquals(cutOff, 0, path);
    }
    await picture(page, "hooks_phone", true);
    await page.setViewportSize(LAPTOP);
  });

  await t.step("lets a reader of the concepts kill the leader", async () => {
    await page.goto(`${url}start/concepts.html`);
    await page.locator("iframe.playground").scrollIntoViewIfNeeded();
    const playground = page.frameLocator("iframe.playground");
    // A deposed leader keeps its label until it learns of its successor.
    const leader = playground.locator(".stage").getByRole("button", { name: /leader/ }).first();
    // Read before the click: after an unplanned election it would name a leader that survives.
    const before = await leader.textContent();
    await leader.click();
    await playground.getByRole("button", { name: "Kill", exact: true }).click();
    await playground.locator(".stage").getByRole("button", { name: /stopped/ }).waitFor();
    await leader.waitFor();
    assertNotEquals(await leader.textContent(), before);
    await playground.getByRole("link", { name: "Guide", exact: true }).click();
    await page.waitForURL(`${url}start/getting_started.html`);
  });

  assertEquals(errors, []);
});
