/** PostgreSQL and PgBouncer, in a temporary directory and on free ports. */
import { assert } from "@std/assert";
import { renameSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { run } from "../../../tools/release/npm_package.ts";
import { builtOnce } from "../../support/built_once.ts";
import { freePorts } from "../../support/free_ports.ts";
import { lacks, programPath } from "../../support/programs.ts";
import { until } from "../../support/until.ts";

/** Neither program runs as root. 65534 is Debian's `nobody`. */
const USER = Deno.uid() === 0 ? { uid: 65534, gid: 65534 } : {};

/** Whether PostgreSQL or PgBouncer is not installed. */
export const postgresIgnored: boolean = lacks("initdb", "psql", "pgbouncer");

/** The interval of a long wait for a query, each of which starts `psql` and a server process. */
export const QUERY_INTERVAL_MS = 200;

/** A server whose superuser `kvorum` needs no password. */
export class PostgresServer implements AsyncDisposable {
  /** Holds the data directory and the Unix socket. */
  readonly directory: string = Deno.makeTempDirSync({ prefix: "kvorum-pg-", dir: "/tmp" });
  readonly port: number = freePorts(1)[0];
  readonly url: string = `postgres://kvorum@127.0.0.1:${this.port}/postgres`;
  readonly #bin = dirname(programPath("initdb"));
  readonly #poolers: Deno.ChildProcess[] = [];
  #server: Deno.ChildProcess | null = null;

  private constructor() {
    if (USER.uid !== undefined) Deno.chownSync(this.directory, USER.uid, USER.gid);
  }

  /** @param settings Server settings such as `synchronous_commit=off`. */
  static async create(...settings: string[]): Promise<PostgresServer> {
    const server = new PostgresServer();
    // A copy takes a fraction of the time of `initdb`. `-p` keeps the owner and the mode.
    const template = await builtOnce("postgres", async (directory) => {
      await using first = new PostgresServer();
      await first.#run("initdb", "-D", "data", "-U", "kvorum", "-A", "trust", "--no-sync");
      await run("cp", ["-Rp", `${first.directory}/data`, directory]);
    });
    await run("cp", ["-Rp", `${template}/data`, server.directory]);
    await server.start(...settings);
    return server;
  }

  async start(...settings: string[]): Promise<void> {
    const flags = [
      `port=${this.port}`,
      "listen_addresses=127.0.0.1",
      `unix_socket_directories=${this.directory}`,
      ...settings,
    ];
    const args = ["-D", "data", ...flags.flatMap((flag) => ["-c", flag])];
    this.#server = this.#spawn(`${this.#bin}/postgres`, args);
    await this.#untilReady(this.port);
  }

  /** Stops the server as a crash would: without a checkpoint, and dropping its unflushed log. */
  async crash(): Promise<void> {
    this.#server?.kill("SIGQUIT");
    await this.#server?.status;
    this.#server = null;
  }

  /** Starts the server as a read-only standby. */
  async startAsStandby(): Promise<void> {
    this.#write("data/standby.signal", "");
    await this.start("fsync=off");
  }

  /** Starts a streaming standby of this server, and makes commits wait for it. */
  async createSynchronousStandby(): Promise<PostgresServer> {
    const standby = new PostgresServer();
    await standby.follow(this);
    return standby;
  }

  /** Replaces this server with a synchronous standby of `primary`, which has all of its commits. */
  async follow(primary: PostgresServer): Promise<void> {
    await this.crash();
    rmSync(`${this.directory}/data`, { recursive: true, force: true });
    await this.#run("pg_basebackup", "-d", primary.url, "-D", "data", "-RN", "-c", "fast");
    await this.start("fsync=off");
    await primary.configure("synchronous_standby_names", "*");
    await primary.untilReplicated();
  }

  /**
   * Makes a standby that gets no further writes. Returns a function that crashes this server, and
   * promotes the standby at its address.
   */
  async detachStandby(): Promise<() => Promise<void>> {
    await this.#run("pg_basebackup", "-d", this.url, "-D", "standby", "-N", "-c", "fast");
    return async () => {
      await this.crash();
      rmSync(`${this.directory}/data`, { recursive: true });
      renameSync(`${this.directory}/standby`, `${this.directory}/data`);
      await this.startAsStandby();
      await this.promote();
    };
  }

  /** Waits until the synchronous standby has all commits so far. */
  async untilReplicated(): Promise<void> {
    const position = await this.sql("SELECT pg_current_wal_flush_lsn()");
    const state = `SELECT sync_state FROM pg_stat_replication WHERE flush_lsn >= '${position}'`;
    await until(async () => await this.sql(state) === "sync", QUERY_INTERVAL_MS);
  }

  /** Makes this standby a primary that commits without a standby of its own. */
  async promote(): Promise<void> {
    await this.configure("synchronous_standby_names", "");
    await this.sql("SELECT pg_promote()");
  }

  /** Waits for a commit that waits for the standby, and returns its server process. */
  async waitingCommit(): Promise<number> {
    const waiting = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep' LIMIT 1";
    let pid = "";
    await until(async () => (pid = await this.sql(waiting)) !== "");
    return Number(pid);
  }

  /** Changes a setting of the running server. */
  async configure(name: string, value: string): Promise<void> {
    await this.sql(`ALTER SYSTEM SET ${name} = '${value}'`);
    await this.sql("SELECT pg_reload_conf()");
    await until(async () => await this.sql(`SHOW ${name}`) === value);
  }

  /**
   * Restarts the server with TLS. `sql` keeps working through the Unix socket.
   *
   * @param rules The lines of `pg_hba.conf` for TCP connections.
   */
  async startWithTls(
    { cert, key, clientCa = cert }: { cert: string; key: string; clientCa?: string },
    ...rules: string[]
  ): Promise<void> {
    await this.crash();
    this.#write("data/server.crt", cert);
    this.#write("data/server.key", key);
    this.#write("data/clients.crt", clientCa);
    this.#write("data/pg_hba.conf", ["local all all trust", ...rules].join("\n"));
    await this.start("ssl=on", "ssl_ca_file=clients.crt", "fsync=off");
  }

  /** Starts PgBouncer, and returns its URL. */
  async startPooler(mode: "transaction" | "session" = "transaction", size = 2): Promise<string> {
    const [port] = freePorts(1);
    this.#write("users", '"kvorum" ""\n');
    this.#write(
      `${port}.ini`,
      `[databases]\npostgres = host=127.0.0.1 port=${this.port}\n[pgbouncer]\n` +
        `listen_addr = 127.0.0.1\nlisten_port = ${port}\nunix_socket_dir =\nauth_type = trust\n` +
        `auth_file = users\npool_mode = ${mode}\ndefault_pool_size = ${size}\n`,
    );
    this.#poolers.push(this.#spawn(programPath("pgbouncer"), [`${port}.ini`]));
    await this.#untilReady(port);
    return `postgres://kvorum@127.0.0.1:${port}/postgres`;
  }

  /** The URL of the Unix socket. */
  socketUrl(user = "kvorum", database = "postgres"): string {
    return `postgres://${user}@${encodeURIComponent(this.directory)}:${this.port}/${database}`;
  }

  /** Runs SQL and returns its output. */
  async sql(text: string, url: string = this.socketUrl()): Promise<string> {
    return (await this.#run("psql", "-XAtqwc", text, url)).trim();
  }

  /** The database as a script of SQL. */
  dump(): Promise<string> {
    return this.#run("pg_dump", "--no-owner", this.socketUrl());
  }

  /** Replaces the database with the result of a script from `dump`. */
  async replaceDatabase(script: string): Promise<void> {
    const template = this.socketUrl("kvorum", "template1");
    await this.sql("DROP DATABASE postgres WITH (FORCE)", template);
    await this.sql("CREATE DATABASE postgres", template);
    this.#write("dump.sql", script);
    await this.#run("psql", "-Xq", "--set=ON_ERROR_STOP=1", "--file=dump.sql", this.socketUrl());
  }

  /** How many server processes the instances use. */
  async connectionCount(): Promise<number> {
    return Number(
      await this.sql("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'kvorum'"),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const pooler of this.#poolers) pooler.kill("SIGKILL");
    await Promise.all([...this.#poolers.map(({ status }) => status), this.crash()]);
    await Deno.remove(this.directory, { recursive: true });
  }

  #write(name: string, text: string): void {
    const path = `${this.directory}/${name}`;
    Deno.writeTextFileSync(path, text, { mode: 0o600 });
    if (USER.uid !== undefined) Deno.chownSync(path, USER.uid, USER.gid);
  }

  #spawn(program: string, args: string[]): Deno.ChildProcess {
    const options = { args, cwd: this.directory, stdout: "null", stderr: "null" } as const;
    return new Deno.Command(program, { ...options, ...USER }).spawn();
  }

  async #untilReady(port: number): Promise<void> {
    const args = ["-h", "127.0.0.1", "-p", `${port}`, "-U", "kvorum", "-d", "postgres"];
    await until(async () => (await this.#spawn(`${this.#bin}/pg_isready`, args).status).success);
  }

  async #run(program: string, ...args: string[]): Promise<string> {
    const options = { args, cwd: this.directory, env: { HOME: this.directory }, ...USER };
    const { success, stdout, stderr } = await new Deno.Command(`${this.#bin}/${program}`, options)
      .output();
    assert(success, new TextDecoder().decode(stderr));
    return new TextDecoder().decode(stdout);
  }
}
