/** The command's HTTPS requests, which reach servers that cannot deduplicate a write. */
import { assertEquals, assertRejects } from "@std/assert";
import { once } from "node:events";
import { createServer } from "node:https";
import { fetchOf } from "../../../src/server/cli/connection/endpoint.ts";
import { Authority, writeFiles } from "../../support/certificate_authority.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

for (const end of ["is aborted", "loses its connection"]) {
  Deno.test(`fetchOf() does not send a request again that ${end}`, async () => {
    const authority = await Authority.create("test");
    const files = await writeFiles(tempDirectory(), await authority.issue(), authority);
    const [cert, key, ca] = [files.certFile, files.keyFile, files.trustedCaFile]
      .map((path) => Deno.readTextFileSync(path));
    const stop = new AbortController();
    const paths = [];
    await using server = createServer({ cert, key }, (request, response) => {
      if (paths.push(request.url) !== 2) response.end();
      else if (end === "is aborted") stop.abort();
      else request.socket.destroy();
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { fetch } = fetchOf({ ca });
    const post = async (path, signal?) => {
      const url = `https://127.0.0.1:${server.address().port}${path}`;
      await (await fetch(new Request(url, { method: "POST", body: "{}", signal }))).text();
    };
    await post("/before");
    await assertRejects(() => post("/write", stop.signal));
    await post("/after");
    assertEquals(paths, ["/before", "/write", "/after"]);
  });
}
