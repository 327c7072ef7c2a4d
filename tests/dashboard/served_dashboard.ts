import { connect } from "../../src/client/mod.ts";
import { copySite } from "../support/built_site.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { openWithSlowAnimations, picture } from "./page_checks.ts";

/** Starts one member with the dashboard, a client of it, and Chromium on its first page. */
export async function servedDashboard() {
  await using stack = new AsyncDisposableStack();
  const directory = tempDirectory();
  const cluster = stack.use(new LocalCluster(1, ["--dashboard", directory, "--storage", "memory"]));
  await Promise.all([copySite(directory), cluster.start()]);
  const [{ clientUrl: url }] = cluster.members;
  const client = stack.use(connect(url));
  const { page } = stack.use(await ChromiumPage.open(tempDirectory(), "about:blank"));
  /** While `held` is pending, the page gets no responses. */
  const network = { held: Promise.resolve() };
  await page.routeWebSocket(/./, (socket) => {
    socket.connectToServer().onMessage((message) => network.held.then(() => socket.send(message)));
  });
  await openWithSlowAnimations(page, url);
  const owned = stack.move();
  return {
    url,
    client,
    page,
    open: (route: string) => page.goto(`${url}/#${route}`),
    button: (name: string) => page.getByRole("button", { name, exact: true }),
    field: (name: string) => page.getByRole("textbox", { name, exact: true }),
    shows: (text: string | RegExp) => page.getByText(text).first().waitFor(),
    hides: (text: string | RegExp) => page.getByText(text).waitFor({ state: "detached" }),
    /** Delays the responses to the page until the returned function is called. */
    holdResponses(): () => void {
      const { promise, resolve } = Promise.withResolvers<void>();
      network.held = promise;
      return resolve;
    },
    /** Takes a screenshot on a phone and on a laptop, if screenshots are enabled. */
    async pictures(name: string): Promise<void> {
      for (const width of [390, 1280]) {
        await page.setViewportSize({ width, height: 800 });
        await picture(page, `${name}_${width}`, true);
      }
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
