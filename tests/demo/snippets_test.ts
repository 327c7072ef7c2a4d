import { assertEquals } from "@std/assert";
import { pathToFileURL } from "node:url";
import * as snippets from "../../demo/playground/snippets.ts";
import * as kvorum from "../../mod.ts";
import { MultiplexServer } from "../support/multiplex_server.ts";
import { ReadReplica } from "../../src/host/read_replica/mod.ts";
import { TestCluster } from "../../src/testing/mod.ts";
import { LocalMember } from "../support/local_member.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { captureWarnings } from "../support/warnings.ts";

Deno.test("The playground's client code runs against a cluster", async () => {
  using warnings = captureWarnings();
  await using cluster = await TestCluster.start();
  const clients = [0, 1, 2].map((index) => cluster.connect({}, index));
  await clients[0].put("ready", "");
  const statuses = await Promise.all(clients.map((client) => kvorum.status(client)));
  const client = clients[statuses.findIndex(({ isLeader }) => isLeader)];
  using server = new MultiplexServer({ backend: new LocalMember() });
  const printed: unknown[][] = [];
  const console = { log: (...values: unknown[]) => printed.push(values), error: reportError };
  const run = (code: string) => {
    const scope = { ...kvorum, ReadReplica, client, console, endpoints: () => server.connect() };
    return new Function(...Object.keys(scope), `return (async () => {${code}})()`)(
      ...Object.values(scope),
    );
  };

  const awkward = '"`${x}\\';
  await run(snippets.putting(awkward, awkward));
  assertEquals((await client.get(awkward))?.text(), awkward);
  await run(snippets.putting(awkward, ""));
  assertEquals(await client.get(awkward), null);

  await run(snippets.locking);
  assertEquals(printed.splice(0), [["fencing token", 5]]);

  await run(`const sendInvoices = console.log; ${snippets.billing}`);
  assertEquals(printed.splice(0), [[7]]);

  await using writer = kvorum.connect(() => server.connect());
  await writer.put("visits", "1");
  assertEquals(await run(`${snippets.replicating} await copy.close(); return kv.text();`), "1");

  const watched = Promise.allSettled([run(snippets.watching)]);
  const load = await run(`${snippets.loading(50)} return load;`);
  await until(() => printed.length > 0);
  clearInterval(load);
  assertEquals(printed[0].slice(0, 2), ["put", "traffic/0"]);

  await client.put("drained", "");
  const heir = (await kvorum.memberList(client)).find(({ id }) => id !== statuses[0].leader)!;
  await run(snippets.transferring(heir.name));
  await until(async () => (await kvorum.status(client)).leader === heir.id);
  await client.close();
  await watched;
  assertEquals(warnings.lines, []);
});

Deno.test("The program in the playground's guide runs", async () => {
  const guide = Deno.readTextFileSync(new URL("../../demo/playground/guide.html", import.meta.url));
  const directory = tempDirectory();
  const program = /<pre[^>]*>(import[^]*?)<\/pre>/.exec(guide)[1]
    .replace(/"(@kvorum[^"]+)"/g, (_, name) => JSON.stringify(import.meta.resolve(name)))
    .replace('"app.db"', JSON.stringify(`${directory}/app.db`))
    .replace("console.log", "printed.push");
  Deno.writeTextFileSync(`${directory}/main.js`, `export const printed = [];\n${program}`);
  assertEquals((await import(pathToFileURL(`${directory}/main.js`).href)).printed, ["ann"]);
});
