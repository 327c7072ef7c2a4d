import { assertEquals, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { authEnable, connect, Users } from "../../src/client/mod.ts";
import type { Page } from "../host/browser/driven_page.ts";
import { freePorts } from "../support/free_ports.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { lacks } from "../support/programs.ts";
import { axeViolations, LAPTOP, PHONE, picture } from "../dashboard/page_checks.ts";
import { expectNoWarnings } from "../support/no_warnings.ts";

const ignore = lacks("chromium");
const MAIN = fileURLToPath(new URL("../../demo/cart/main.ts", import.meta.url));

async function submit(page: Page, label: string, text: string): Promise<void> {
  await page.getByLabel(label).fill(text);
  await page.locator("button[type=submit]").click();
}

async function shows(page: Page, status: string, items: string[]): Promise<void> {
  await page.getByRole("status").filter({ hasText: status }).waitFor();
  await until(async () =>
    (await page.locator("li span").allTextContents()).join() === items.join()
  );
}

/** Everything in the origin's IndexedDB, as text. */
function storedText(page: Page): Promise<string> {
  return page.evaluate(async () => {
    const result = (request: IDBRequest) =>
      new Promise((resolve) => request.onsuccess = () => resolve(request.result));
    let text = "";
    for (const { name } of await indexedDB.databases()) {
      const database = await result(indexedDB.open(name!));
      for (const store of database.objectStoreNames) {
        for (const value of await result(database.transaction(store).objectStore(store).getAll())) {
          text += value instanceof Uint8Array
            ? new TextDecoder().decode(value)
            : JSON.stringify(value);
        }
      }
      database.close();
    }
    return text;
  });
}

for (const backend of ["a cluster", "the serverless store"]) {
  Deno.test(
    `The cart demo on ${backend}: two users, sign-out and offline reload`,
    { ignore },
    async () => {
      const [port] = await freePorts(1);
      const url = `http://127.0.0.1:${port}`;
      await using stack = new AsyncDisposableStack();
      const servers = stack.use(new AsyncDisposableStack());
      const endpoints: string[] = [];
      if (backend === "a cluster") {
        const cluster = servers.use(new LocalCluster(1, ["--storage", "memory", "--cors", url]));
        await cluster.start();
        endpoints.push(cluster.members[0].clientUrl);
        await using client = connect(endpoints);
        await new Users(client).add("root", "long and secret");
        await new Users(client).grant("root", "root");
        await authEnable(client);
      }
      const app = new Deno.Command(Deno.execPath(), {
        args: ["run", "-A", "--quiet", MAIN, ...endpoints],
        env: { PORT: `${port}`, KVORUM_USER: "root:long and secret" },
        stdout: "null",
        stderr: "piped",
      }).spawn();
      const logged = expectNoWarnings(app.stderr);
      servers.defer(
        async () => (app.kill("SIGKILL"), void await Promise.all([app.status, logged])),
      );
      await until(() => fetch(url).then(async (r) => (await r.text(), r.ok), () => false));
      const { page } = stack.use(await ChromiumPage.open(tempDirectory(), url));
      const other = await page.context().newPage();
      const errors: string[] = [];
      for (const each of [page, other]) each.on("pageerror", ({ message }) => errors.push(message));
      await other.goto(url);

      await submit(page, "Name", "ann/..");
      await page.getByRole("alert").filter({ hasText: "letters or digits" }).waitFor();
      assertEquals(await page.getByLabel("Name").inputValue(), "ann/..");

      // A text that fails while the user types the next one replaces nothing, and is not lost.
      await page.getByLabel("Name").evaluate((input) => {
        input.form.requestSubmit();
        input.value = "next";
        input.dispatchEvent(new Event("input"));
      });
      await page.getByRole("button", { name: 'Retry "ann/.."' }).waitFor();
      assertEquals(await page.getByLabel("Name").inputValue(), "next");
      await submit(page, "Name", "ann");
      await submit(page, "Item", "apples");
      // A click does not wait for its write, and the cart is in the order of the commits.
      await shows(page, "Live", ["apples"]);
      await submit(other, "Item", "<b>pears</b>");
      for (const each of [page, other]) await shows(each, "Live", ["apples", "<b>pears</b>"]);
      await until(async () => (await storedText(page)).includes("pears"));
      await page.setViewportSize(LAPTOP);
      await picture(page, "cart");

      await other.getByRole("button", { name: "Sign out" }).click();
      await page.getByLabel("Name").waitFor();
      await until(() => page.evaluate(async () => (await indexedDB.databases()).length === 0));
      assertEquals(await page.evaluate(async () => (await fetch("/token")).status), 401);

      await submit(page, "Name", "bob");
      await shows(other, "Live", []);
      await submit(other, "Item", "bread");
      await shows(page, "Live", ["bread"]);
      await until(async () => (await storedText(page)).includes("bread"));
      assertEquals((await storedText(page)).includes("apples"), false);

      await page.evaluate(async () => void await navigator.serviceWorker.ready);
      await other.close();
      await servers.disposeAsync();
      await page.reload();
      await shows(page, "Offline", ["bread"]);
      assertEquals(/member|majority/.test(await page.locator("main").innerText()), false);
      assertEquals(await page.getByRole("button", { name: "Add" }).isDisabled(), true);
      assertEquals(await axeViolations(page), []);
      await page.setViewportSize(PHONE);
      await picture(page, "cart_phone");
      assertStringIncludes(await page.locator("h1").innerText(), "bob");

      await page.getByRole("button", { name: "Sign out" }).click();
      await until(() => page.evaluate(async () => (await indexedDB.databases()).length === 0));
      assertEquals(errors, []);
    },
  );
}
