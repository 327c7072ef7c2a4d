import { ChromiumPage } from "./chromium.ts";
import { Firefox } from "./firefox.ts";
import { tempDirectory } from "./temp_directory.ts";
import { WebKit } from "./webkit.ts";

/** Each starts a browser in `resources`, and returns a function that opens a tab. */
export const ENGINES = {
  Chromium: {
    needs: ["chromium"],
    async start(resources) {
      const { page } = resources.use(await ChromiumPage.open(tempDirectory(), "about:blank"));
      return async (url) => {
        const tab = await page.context().newPage();
        await tab.goto(url);
        return tab;
      };
    },
  },
  Firefox: {
    needs: ["firefox"],
    async start(resources) {
      const firefox = resources.use(await Firefox.start());
      return (url) => firefox.open(url);
    },
  },
  WebKit: {
    needs: ["webkit", "xvfb"],
    async start(resources) {
      const webKit = resources.use(await WebKit.start());
      return (url) => webKit.openWindow(url);
    },
  },
} as const;
