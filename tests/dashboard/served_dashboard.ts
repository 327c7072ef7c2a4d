import { connect, type KvorumClient } from "../../src/client/mod.ts";
import { copySite } from "../support/built_site.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { openWithSlowAnimations, picture } from "./page_checks.ts";

type Page = ChromiumPage["page"];
type Locator = ReturnType<Page["locator"]>;

/** A member that serves the dashboard, and the tab that shows it. */
export interface ServedDashboard extends AsyncDisposable {
  readonly url: string;
  readonly cluster: LocalCluster;
  readonly client: KvorumClient;
  readonly page: Page;
  open(route: string): Promise<unknown>;
  button(name: string): Locator;
  field(name: string): Locator;
  shows(text: string | RegExp): Promise<void>;
  hides(text: string | RegExp): Promise<void>;
  /** Delays the responses to the page until the returned function is called. */
  holdResponses(): () => void;
  /** Takes a screenshot on a phone and on a laptop, if screenshots are enabled. */
  pictures(name: string): Promise<void>;
}

/** Starts one member with the dashboard, a client of it, and Chromium on its first page. */
export async function servedDashboard(): Promise<ServedDashboard> {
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
    cluster,
    client,
    page,
    open: (route) => page.goto(`${url}/#${route}`),
    button: (name) => page.getByRole("button", { name, exact: true }),
    field: (name) => page.getByRole("textbox", { name, exact: true }),
    shows: (text) => page.getByText(text).first().waitFor(),
    hides: (text) => page.getByText(text).waitFor({ state: "detached" }),
    holdResponses(): () => void {
      const { promise, resolve } = Promise.withResolvers<void>();
      network.held = promise;
      return resolve;
    },
    async pictures(name: string): Promise<void> {
      for (const width of [390, 1280]) {
        await page.setViewportSize({ width, height: 800 });
        await picture(page, `${name}_${width}`);
      }
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
