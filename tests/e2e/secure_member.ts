import { serveProcess } from "../../src/server/serve/serve_process.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { freePorts } from "../support/free_ports.ts";
import { KVORUM, type Program, ServerProcess } from "../support/local_cluster.ts";
import { SERVER_RUNTIME } from "../support/server_runtime.ts";

/** A server process that is started with `--secure` or `--join`. */
export class SecureMember extends ServerProcess {
  readonly dataDir: string;
  readonly #program: Program;

  private constructor(name: string, client: string, dataDir: string, program: Program) {
    super(name, client, [], program);
    this.dataDir = dataDir;
    this.#program = program;
  }

  /** Starts the member on another peer port. */
  startElsewhere(): void {
    const [port] = freePorts(1);
    const [command, ...args] = this.#program;
    const at = args.indexOf("--listen-peer-urls") + 1;
    this.start([command, ...args.with(at, `https://127.0.0.1:${port}`)]);
  }

  /** Creates a member, on Deno with the permissions that `kvorum serve` grants. */
  static async with(
    name: string,
    flags: readonly string[],
    directory: string = tempDirectory(),
  ): Promise<SecureMember> {
    const [client, peer] = freePorts(2).map((port) => `https://127.0.0.1:${port}`);
    const dataDir = `${directory}/data`;
    const serveFlags = [
      "--name",
      name,
      "--data-dir",
      dataDir,
      ...flags,
      "--listen-client-urls",
      client,
      "--listen-peer-urls",
      peer,
    ];
    if (SERVER_RUNTIME !== "deno") {
      return new SecureMember(name, client, dataDir, [...KVORUM, ...serveFlags]);
    }
    const { path, args } = await serveProcess(serveFlags, {});
    return new SecureMember(name, client, dataDir, [path, ...args]);
  }

  file(name: string): string {
    return Deno.readTextFileSync(`${this.dataDir}/secure/${name}`).trim();
  }

  /** Sends a request over TLS, trusting the cluster's CA. */
  async request(path: string, body: object, token = ""): Promise<[status: number, text: string]> {
    using client = Deno.createHttpClient({ caCerts: [this.file("ca.pem")] });
    const headers: HeadersInit = token === "" ? {} : { authorization: token };
    const init = { method: "POST", headers, body: JSON.stringify(body), client };
    const response = await fetch(this.clientUrl + path, init);
    return [response.status, await response.text()];
  }

  async logIn(password: string): Promise<string> {
    const [status, text] = await this.request("/v3/auth/authenticate", { name: "root", password });
    return status === 200 ? JSON.parse(text).token : "";
  }
}
