/** The programs of the PostgreSQL guide, on a real server. */
import { assertEquals, assertMatch } from "@std/assert";
import {
  postgresIgnored as ignore,
  PostgresServer,
} from "../backend/serverless/postgres_server.ts";
import { blocksOf } from "../integrations/cloudflare/guide.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { DENO } from "./run_page.ts";

const [FIRST, SERVICE] = blocksOf("hosts/postgresql.md", "js");
const [GRANTS, POLICIES] = blocksOf("hosts/postgresql.md", "sql");

function start(program: string, databaseUrl: string) {
  const path = `${tempDirectory()}/program.mjs`;
  Deno.writeTextFileSync(path, program);
  const [command, ...args] = DENO.command;
  const child = new Deno.Command(command, {
    args: [...args, path],
    env: { DATABASE_URL: databaseUrl, NO_COLOR: "1" },
    stdout: "piped",
  }).spawn();
  let output = "";
  const read = child.stdout.pipeThrough(new TextDecoderStream())
    .pipeTo(new WritableStream({ write: (text) => void (output += text) }));
  return {
    lines: () => output.split("\n").slice(0, -1),
    stop: () => child.kill("SIGTERM"),
    exitCode: read.then(async () => (await child.status).code),
  };
}

Deno.test("postgresql.md: two services share a schedule, and stop on SIGTERM", {
  ignore,
}, async () => {
  await using server = await PostgresServer.create();
  assertEquals(await start(FIRST, server.url).exitCode, 0);

  const program = SERVICE.replace('cron: "0 3 * * *"', "everySeconds: 1");
  const started = program.replace("await schedule(", 'console.log("started");\n$&');
  const services = [start(started, server.url), start(started, server.url)];
  const runs = () => services.flatMap(({ lines }) => lines().slice(1));
  try {
    await until(() => services.every(({ lines }) => lines().length > 0) && runs().length >= 3);
  } finally {
    for (const { stop } of services) stop();
  }
  assertEquals(await Promise.all(services.map(({ exitCode }) => exitCode)), [0, 0]);
  for (const run of runs()) assertMatch(run, /^report for \d{4}-/);
  const firstRuns = runs().toSorted().slice(0, 2);
  // The run that a stop interrupts may be repeated by the other service.
  assertEquals(new Set(firstRuns).size, 2);
});

Deno.test("postgresql.md: its grants and policies let a second role run the first program", {
  ignore,
}, async () => {
  await using server = await PostgresServer.create();
  await server.sql("CREATE ROLE owner LOGIN; CREATE ROLE worker LOGIN");
  for (const database of ["plain", "hidden"]) {
    await server.sql(`CREATE DATABASE ${database}`);
    await server.sql(`GRANT CREATE ON DATABASE ${database} TO owner`);
  }
  const runAs = (role: string, database: string) =>
    start(FIRST, `postgres://${role}@127.0.0.1:${server.port}/${database}`).exitCode;
  const asOwner = (sql: string, database: string) =>
    server.sql(sql, server.socketUrl("owner", database));

  assertEquals(await runAs("owner", "plain"), 0);
  assertEquals(await runAs("worker", "plain"), 1);
  await asOwner(GRANTS, "plain");
  assertEquals(await runAs("worker", "plain"), 0);

  // Row security hides the rows from a role that default privileges name.
  await asOwner("ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO worker", "hidden");
  assertEquals(await runAs("owner", "hidden"), 0);
  await asOwner(GRANTS, "hidden");
  assertEquals(await runAs("worker", "hidden"), 1);
  await asOwner(POLICIES, "hidden");
  assertEquals(await runAs("worker", "hidden"), 0);
});
