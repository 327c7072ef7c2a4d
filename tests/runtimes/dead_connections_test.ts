/** Connections through a real proxy die silently, as when a NAT forgets them. New ones work. */
import { assertEquals } from "@std/assert";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { startHaproxy } from "../support/haproxy.ts";
import { LocalMember } from "../support/local_member.ts";
import { lacks } from "../support/programs.ts";
import { ServedMember } from "../support/served_member.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { npmProgram } from "./npm_program.ts";
import { bundleForAll, node, RUNTIMES, runtimesIgnored } from "./runtimes.ts";

const ignore = runtimesIgnored || lacks("haproxy");
/** A program that is stuck for good is killed after this time. */
const PROGRAM_MS_MAX = 120_000;

/** Forwards to a port. After `die`, it neither reads nor closes the connections that were open. */
async function linkTo(port: number) {
  const sockets: Socket[] = [];
  const server = createServer({ allowHalfOpen: true }, (near) => {
    const far = connect(port, "127.0.0.1");
    for (const socket of [near, far]) sockets.push(socket.on("error", () => {}));
    near.pipe(far).pipe(near);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    port: server.address().port,
    die: () => sockets.forEach((socket) => socket.unpipe().pause()),
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await once(server.close(), "close");
    },
  };
}

/** Returns the program's output and how it has ended. */
async function outcomeOf([command, ...args]: string[], scheme: string, proxy, mustExit: boolean) {
  await using link = await linkTo(proxy.ports[scheme]);
  const child = new Deno.Command(command, {
    args: [...args, `${scheme}://127.0.0.1:${link.port}`],
    env: proxy.trust,
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  const timer = setTimeout(() => child.kill("SIGKILL"), PROGRAM_MS_MAX);
  let output = "";
  for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
    output += text;
    if (output === "connected\n") link.die(), await child.stdin.close();
    else if (!mustExit) child.kill("SIGKILL");
  }
  const { success } = await child.status;
  clearTimeout(timer);
  if (output === "") await child.stdin.close();
  return `${output}${success || !mustExit ? "" : "no clean exit"}`;
}

for (const use of ["socket", "fetch", "upload", "peer"]) {
  Deno.test(
    `a program outlives dead connections, and then exits (${use})`,
    { ignore },
    async () => {
      const script = `${tempDirectory()}/program.mjs`;
      await bundleForAll(new URL("dead_connections.ts", import.meta.url).href, script);
      await using server = new ServedMember(new LocalMember());
      await using proxy = await startHaproxy([`server a 127.0.0.1:${server.port}`]);
      const commands = new Map([["Deno", [Deno.execPath(), "run", "-A"]]]);
      for (const [name, executable] of RUNTIMES) commands.set(name, [await executable()]);
      const runs = [...commands].flatMap(([name, command]) =>
        ["http", "https"].map(async (scheme) => {
          // Deno waits for ever for a dead server to confirm the close of a WebSocket.
          const mustExit = name !== "Deno" || use === "fetch";
          const outcome = await outcomeOf([...command, script, use], scheme, proxy, mustExit);
          return outcome === "connected\ndone\n" ? [] : [`${name} over ${scheme}: ${outcome}`];
        })
      );
      assertEquals((await Promise.all(runs)).flat(), []);
    },
  );
}

Deno.test("Node.js uses HTTP/2 where it must, and returns to it", { ignore }, async () => {
  const script = `${tempDirectory()}/program.mjs`;
  await bundleForAll(new URL("dead_connections.ts", import.meta.url).href, script);
  await using server = new ServedMember(new LocalMember());
  await using proxy = await startHaproxy([
    "http-response set-header x-version %[fc_http_major]",
    `server a 127.0.0.1:${server.port}`,
  ]);
  const outputOf = async (use: string, port: number) => {
    const options = { args: [script, use, `https://127.0.0.1:${port}`], env: proxy.trust };
    const { stdout, stderr } = await new Deno.Command(await node(), options).output();
    return new TextDecoder().decode(stdout.length > 0 ? stdout : stderr);
  };
  assertEquals(await outputOf("versions", proxy.ports.https), "2,1,2\ndone\n");
  assertEquals(await outputOf("put", proxy.ports.http2), "done\n");
});

Deno.test(
  "Node.js connects over TLS with the WebSocket of an older undici",
  { ignore },
  async () => {
    const directory = tempDirectory();
    const script = `${directory}/program.mjs`;
    await bundleForAll(new URL("dead_connections.ts", import.meta.url).href, script);
    await using server = new ServedMember(new LocalMember());
    await using proxy = await startHaproxy([`server a 127.0.0.1:${server.port}`]);
    for (const version of ["6.29.2", "7.30.5"]) {
      const undici = JSON.stringify(await npmProgram("undici", version, "index.js"));
      // `Headers` loads the runtime's own undici first.
      const preload = `new Headers(); globalThis.WebSocket = require(${undici}).WebSocket;`;
      await Deno.writeTextFile(`${directory}/preload.cjs`, preload);
      const url = `https://127.0.0.1:${proxy.ports.https}`;
      const args = ["--require", `${directory}/preload.cjs`, script, "put", url];
      const command = new Deno.Command(await node(), { args, env: proxy.trust });
      const { stdout, stderr } = await command.output();
      assertEquals(
        new TextDecoder().decode(stdout.length > 0 ? stdout : stderr),
        "done\n",
        version,
      );
    }
  },
);
