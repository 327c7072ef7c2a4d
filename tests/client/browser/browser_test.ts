import { assert, assertEquals } from "@std/assert";
import { MultiplexServer } from "../../support/multiplex_server.ts";
import type { Channel } from "../../../src/net/channel/channel.ts";
import { withClientSockets } from "../../server/serve/ports/client_sockets.ts";
import { LocalMember } from "../../support/local_member.ts";
import { bundle } from "../../host/browser/site.ts";
import { ServedHttp1 } from "../../net/http1/served_http1.ts";
import { ChromiumPage } from "../../support/chromium.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { lacks } from "../../support/programs.ts";

const PAGE = `<!doctype html><script type="module" src="/page.js"></script>`;

/** The sizes of the messages that the server receives. */
interface Counted {
  readonly sizes: number[];
}

Deno.test("connect() works in Chromium, across a lost connection", {
  ignore: lacks("chromium"),
}, async () => {
  const script = await bundle(new URL("page.ts", import.meta.url));
  const member = new LocalMember();
  const counted: Counted = { sizes: [] };
  let multiplex = new MultiplexServer({ backend: member });
  const files = (request: Request) =>
    Promise.resolve(
      new URL(request.url).pathname === "/page.js"
        ? new Response(script, { headers: { "content-type": "text/javascript" } })
        : new Response(PAGE, { headers: { "content-type": "text/html" } }),
    );
  const http = new ServedHttp1((request) =>
    withClientSockets(files, counting(multiplex, counted))(request)
  );
  const chromium = await ChromiumPage.open(tempDirectory(), `http://127.0.0.1:${http.port}/`);
  try {
    const { page } = chromium;
    assertEquals(await page.evaluate("run.basics()"), ["1", "2 a", true, "INVALID_ARGUMENT"]);
    counted.sizes.length = 0;
    await page.evaluate("run.putLarge(20000)");
    assert(counted.sizes.some((size) => size > 20_000), "a browser's frames are not split");
    const watched = page.evaluate("run.watchTen()");
    await page.evaluate("run.isWatching");
    const first = multiplex;
    multiplex = new MultiplexServer({ backend: member });
    first.close();
    await page.evaluate("run.putTen()");
    assertEquals(await watched, Array.from({ length: 10 }, (_, i) => `w/${i}`));
    await page.evaluate("run.close()");
  } finally {
    await chromium.close();
    multiplex.close();
    await http.shutdown();
  }
});

/** Wraps a server to record the size of each message. */
function counting(server: MultiplexServer, { sizes }: Counted): MultiplexServer {
  const attach = (channel: Channel) =>
    server.attach({
      get bufferedBytes() {
        return channel.bufferedBytes;
      },
      start: (handler) =>
        channel.start({
          ...handler,
          onMessage(bytes) {
            sizes.push(bytes.length);
            handler.onMessage(bytes);
          },
        }),
      send: (bytes) => channel.send(bytes),
      close: (code, reason) => channel.close(code, reason),
    });
  return new Proxy(server, {
    get: (target, name) => name === "attach" ? attach : Reflect.get(target, name, target),
  });
}
