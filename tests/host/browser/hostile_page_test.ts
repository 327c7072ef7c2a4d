import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { ORIGIN_DENIED } from "../../../src/api/cors/origin_guard.ts";
import { connect, memberList } from "../../../src/client/mod.ts";
import { freePorts } from "../../support/free_ports.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { ChromiumPage } from "../../support/chromium.ts";
import { Firefox } from "../../support/firefox.ts";
import { run, type Tab } from "./driven_page.ts";
import { bundle } from "./site.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { lacks } from "../../support/programs.ts";

/** The attacker's host name, which the browser resolves to the test's own servers. */
const EVIL = "evil.test";
/** The allowed results of an attack: nothing, or a rejection. */
const NOTHING =
  /^$|^(403 |0 )?undefined$|^1006 $|^\w*Error: |--cors|Browsers may not use the peer port/;

/** A browser with default security settings that resolves `EVIL` to the loopback address. */
interface Browser extends AsyncDisposable {
  open(url: string): Promise<Tab>;
}

async function startChromium(): Promise<Browser> {
  const flags = [`--host-resolver-rules=MAP ${EVIL} 127.0.0.1`];
  const chromium = await ChromiumPage.open(tempDirectory(), "about:blank", flags);
  return {
    async open(url) {
      const page = await chromium.page.context().newPage();
      await page.goto(url);
      return page;
    },
    [Symbol.asyncDispose]: () => chromium.close(),
  };
}

const BROWSERS = [
  { name: "Chromium", ignore: lacks("chromium"), start: startChromium },
  {
    name: "Firefox",
    ignore: lacks("firefox"),
    start: () => Firefox.start({ "network.dns.localDomains": EVIL }),
  },
];

let script: Promise<string> | null = null;

/** Serves the hostile page on a loopback port. */
function serveEvil(port = 0): Deno.HttpServer<Deno.NetAddr> {
  const listen = { hostname: "127.0.0.1", port, onListen: () => {} };
  return Deno.serve(listen, async ({ url }) => {
    const isScript = new URL(url).pathname === "/page.js";
    const body = isScript
      ? await (script ??= bundle(new URL("hostile_page.ts", import.meta.url)))
      : `<!doctype html><body><script src="/page.js"></script>`;
    const type = isScript ? "text/javascript" : "text/html";
    return new Response(body, { headers: { "content-type": type } });
  });
}

for (const { name, ignore, start } of BROWSERS) {
  Deno.test(`A page of another origin can neither read nor write, ${name}`, {
    ignore,
  }, async (t) => {
    await using site = serveEvil();
    await using friend = serveEvil();
    const friendUrl = `http://127.0.0.1:${friend.addr.port}`;
    await using cluster = new LocalCluster(1, [
      "--storage",
      "memory",
      "--cors",
      friendUrl,
    ]);
    const [{ clientUrl }] = cluster.members;
    const [peerUrl] = cluster.peerUrls;
    await using browser = await start();
    const elsewhere = await browser.open(`http://${EVIL}:${site.addr.port}/`);
    const near = await browser.open(`http://127.0.0.1:${site.addr.port}/`);
    // DNS rebinding: the address first serves the attacker's page, and then belongs to the member.
    const rebound = new Map<string, Tab>();
    for (const url of [clientUrl, peerUrl]) {
      const address = url.replace("127.0.0.1", EVIL);
      await using _first = serveEvil(Number(new URL(url).port));
      rebound.set(address, await browser.open(address));
    }
    await cluster.start();
    await using client = connect(clientUrl);
    const { revision } = await client.put("secret", "treasure");

    const attack = async (tab: Tab, name: string, ...urls: string[]) => {
      const results = await run<Record<string, string>>(tab, name, ...urls);
      for (const [way, text] of Object.entries(results)) {
        assertMatch(text, NOTHING, `${way}: ${text}`);
      }
      const { kvs, revision: now } = await client.range({ prefix: "" });
      assertEquals([kvs.map(({ name }) => name), now], [["secret"], revision]);
      assertEquals((await memberList(client)).length, 1);
    };
    await t.step("from another site", () => attack(elsewhere, "attack", clientUrl, peerUrl));
    await t.step("from another port", () => attack(near, "attack", clientUrl, peerUrl));
    for (const [address, tab] of rebound) {
      await t.step(`after DNS rebinding, ${address}`, async () => {
        await attack(tab, "attack", ...rebound.keys());
        await attack(tab, "attackOwnAddress");
      });
    }
    await t.step(
      "Kvorum's client reports the cause, and works from an allowed origin",
      async () => {
        const allowed = await browser.open(friendUrl);
        for (const how of ["socket", "fetch"]) {
          const errors = await run<string[]>(near, "useClient", clientUrl, how);
          assertEquals(errors.length, 3, how);
          for (const error of errors) {
            assertMatch(error, /^PERMISSION_DENIED /, how);
            assertStringIncludes(error, ORIGIN_DENIED, how);
          }
          assertEquals(await run(allowed, "useClient", clientUrl, how), []);
        }
      },
    );
  });
}

Deno.test("A page of another origin cannot use the browser's client certificate", {
  ignore: lacks("chromium"),
}, async () => {
  const pem = (name: string) =>
    fileURLToPath(new URL(`../../vectors/tls/${name}`, import.meta.url));
  const clientUrl = `https://127.0.0.1:${freePorts(1)[0]}`;
  await using cluster = new LocalCluster(1, [
    "--storage",
    "memory",
    "--listen-client-urls",
    clientUrl,
    "--client-cert-auth",
    "--cert-file",
    pem("server.crt"),
    "--key-file",
    pem("server.key"),
    "--trusted-ca-file",
    pem("ca.crt"),
    "--advertise-client-urls",
    clientUrl,
  ]);
  await using site = serveEvil();
  await cluster.start();
  await using chromium = await ChromiumPage.open(tempDirectory(), "about:blank");
  const clientCertificates = [{
    origin: clientUrl,
    certPath: pem("client.crt"),
    keyPath: pem("client.key"),
  }];
  const browser = chromium.page.context().browser()!;
  const context = await browser.newContext({ ignoreHTTPSErrors: true, clientCertificates });
  const [own, hostile] = [await context.newPage(), await context.newPage()];
  // The certificate grants access to pages of the member's own origin.
  await own.goto(`${clientUrl}/health`);
  await hostile.goto(`http://127.0.0.1:${site.addr.port}/`);
  const results = await run<Record<string, string>>(hostile, "attack", clientUrl, clientUrl);
  for (const [way, text] of Object.entries(results)) assertMatch(text, NOTHING, `${way}: ${text}`);
  assertMatch(results["socket"], /^4403 /, "the connection reached the member");
  const range = `fetch("/v3/kv/range", { method: "POST", body: '{"key":"AA=="}' })`;
  const { header } = await own.evaluate<{ header: { revision: string } }>(
    `${range}.then((response) => response.json())`,
  );
  assertEquals(header.revision, "1");
  await context.close();
});
