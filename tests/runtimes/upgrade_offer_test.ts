/** Ordinary requests that offer HTTP/2, as `curl --http2` and Java's client send them. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { once } from "node:events";
import { connect } from "node:net";
import { fileURLToPath } from "node:url";
import { tempDirectory } from "../support/temp_directory.ts";
import { bundleForAll, RUNTIMES, runtimesIgnored as ignore } from "./runtimes.ts";

const PROGRAM = fileURLToPath(new URL("upgrade_offer_server.ts", import.meta.url));
const LARGE = Array.from({ length: 100_000 }, (_, i) => i).join();
const CHUNKED = "Transfer-Encoding: chunked\r\n\r\n";

const offer = (path = "/") =>
  `POST ${path} HTTP/1.1\r\nHost: a.test\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n`;
const sized = (body) => `Content-Length: ${body.length}\r\n\r\n`;
const chunk = (text) => `${text.length.toString(16)}\r\n${text}\r\n`;

/** Sends `first`, and `rest` after "100 Continue". Returns all that the server sends. */
async function exchange(port, first, rest?) {
  const socket = connect(port, "127.0.0.1").setEncoding("utf8");
  let text = "";
  socket.on("data", (part) => text += part);
  const closed = once(socket, "close");
  socket.write(first);
  if (rest !== undefined) {
    await Promise.race([once(socket, "data"), closed]);
    if (rest === null) socket.resetAndDestroy();
    else socket.write(rest);
  }
  await closed;
  return text;
}

async function assertEchoes(port, body, ...parts) {
  const text = (await exchange(port, ...parts)).replace(/^HTTP\/1.1 100 .*\r\n\r\n/, "");
  assertEquals(text.split("\r\n")[0], "HTTP/1.1 200 OK");
  const echo = text.slice(text.indexOf("\r\n\r\n") + 4);
  const joined = /^transfer-encoding/im.test(text)
    ? echo.split("\r\n").filter((_, at) => at % 2 === 1).join("")
    : echo;
  assert(joined === body, `${joined.length} bytes arrived in place of ${body.length}`);
}

async function checkOffers(port, isDeno) {
  const expect = "Expect: 100-continue\r\n";
  for (const start of [offer(), offer("/later")]) {
    for (const body of ["", "abc", LARGE]) {
      await assertEchoes(port, body, start + sized(body) + body);
    }
    await assertEchoes(port, LARGE, start + expect + sized(LARGE), LARGE);
    await assertEchoes(port, "", start + CHUNKED + chunk(""));
    await assertEchoes(port, "abcd", start + CHUNKED + chunk("ab") + chunk("cd") + chunk(""));
    await assertEchoes(port, LARGE, start + expect + CHUNKED, chunk(LARGE) + chunk(""));
    // Deno loses the framing of a chunk that it has parsed in part.
    if (!isDeno) await assertEchoes(port, LARGE, start + CHUNKED + chunk(LARGE) + chunk(""));
  }
  assertStringIncludes(await exchange(port, `${offer("/refuse")}${sized(LARGE)}0,1`), "refused");
  await exchange(port, offer() + expect + sized(LARGE), null);
  // The runtime decides whether the application can read the body. It must never seem empty.
  const parsed = await exchange(port, offer("/parsed") + CHUNKED + chunk("abc") + chunk(""));
  assert(/abc|body was already read/.test(parsed), parsed);
}

Deno.test("nodeHandlers() serves a request that offers HTTP/2", { ignore }, async (t) => {
  const script = `${tempDirectory()}/server.mjs`;
  await bundleForAll(PROGRAM, script);
  for (const [name, program] of [...RUNTIMES, ["Deno", Deno.execPath] as const]) {
    await t.step(name, async () => {
      const args = name === "Deno" ? ["run", "-A", "--no-config", script] : [script];
      await using child = new Deno.Command(await program(), { args, stdout: "piped" }).spawn();
      for await (const line of child.stdout.pipeThrough(new TextDecoderStream())) {
        return await checkOffers(Number(line), name === "Deno");
      }
      throw new Error("The server exited before it printed its port");
    });
  }
});
