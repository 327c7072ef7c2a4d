import { assertEquals } from "@std/assert";
import { bundle, Site } from "../../host/browser/site.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { lacks } from "../../support/programs.ts";
import { WebKit } from "../../support/webkit.ts";

const PAGE = `<!doctype html><script type="module">
  const worker = new Worker("/worker.js", { type: "module" });
  worker.onmessage = ({ data }) => fetch("/", { method: "POST", body: JSON.stringify(data) });
  worker.postMessage({ test: "OpfsFileSystem.rename() replaces a file" });
</script>`;

// A WebDriver session is private and has no OPFS, so this test starts the browser directly.
// WebKitGTK has no synchronous access handles, which the rest of the suite needs.
Deno.test(
  "OpfsFileSystem.rename() replaces a file in WebKit",
  { ignore: lacks("webkit", "xvfb") },
  async () => {
    const worker = await bundle(new URL("suite_worker.ts", import.meta.url));
    const results: unknown[] = [];
    await using server = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      async (q) => {
        if (q.method === "POST") results.push(await q.json());
        const [type, body] = q.url.endsWith(".js") ? ["javascript", worker] : ["html", PAGE];
        return new Response(body, { headers: { "content-type": `text/${type}` } });
      },
    );
    await using screen = new Deno.Command("Xvfb", {
      args: ["-displayfd", "1", "-nolisten", "tcp"],
      stdout: "piped",
      stderr: "null",
    }).spawn();
    const output = screen.stdout.getReader();
    const display = new TextDecoder().decode((await output.read()).value).trim();
    // Xvfb exits if the pipe closes before it has written the line break.
    await using _output = { [Symbol.asyncDispose]: () => output.cancel() };
    const program = `/usr/lib/${Deno.build.arch}-linux-gnu/webkit2gtk-4.1/MiniBrowser`;
    const browser = new Deno.Command(program, {
      args: [
        "--features=+StorageAPI,+FileSystem,+AccessHandle",
        `http://127.0.0.1:${server.addr.port}/`,
      ],
      clearEnv: true,
      env: { DISPLAY: `:${display}`, HOME: tempDirectory(), WEBKIT_DISABLE_COMPOSITING_MODE: "1" },
      stdout: "null",
      stderr: "piped",
    }).spawn();
    // Its helpers inherit stderr. They write to the home directory until they have all exited.
    const allExited = browser.stderr.pipeTo(new WritableStream());
    try {
      await until(() => results.length > 0);
    } finally {
      await Promise.all([browser[Symbol.asyncDispose](), allExited]);
    }
    assertEquals(results, [{ response: null }]);
  },
);

// A reload that ends a worker with two open transactions blocks their database (WebKit bug 324094).
Deno.test(
  "a worker has one IndexedDB transaction open at a time in WebKit, and none at its end",
  { ignore: lacks("webkit", "xvfb") },
  async () => {
    const scripts = { "/worker.js": new URL("overlap_worker.ts", import.meta.url) };
    await using site = await Site.open(scripts, "<!doctype html>");
    await using webKit = await WebKit.start();
    const tab = await webKit.open(site.url);
    const report = await tab.evaluate(`new Promise((resolve, reject) => {
      const worker = globalThis.worker = new Worker("/worker.js", { type: "module" });
      worker.onmessage = ({ data }) => resolve(data);
      worker.onerror = ({ message }) => reject(message);
    })`);
    assertEquals(report, {
      openAtEnd: 0,
      lastValue: "first",
      openCountMax: 1,
      values: ["copy", "log"],
    });
  },
);
