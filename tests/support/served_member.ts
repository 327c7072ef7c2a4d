/** Serves a member to clients over WebSockets and HTTP on loopback. */
import { createFetchHandler } from "./fetch_handler.ts";
import { createServices } from "../../src/api/services/services.ts";
import type { Backend } from "../../src/backend/backend.ts";
import { type MultiplexOptions, MultiplexServer } from "./multiplex_server.ts";
import { withClientSockets } from "../server/serve/ports/client_sockets.ts";
import { ServedHttp1 } from "../net/http1/served_http1.ts";

/** A member behind a port of its own. */
export class ServedMember implements AsyncDisposable {
  readonly multiplex: MultiplexServer;
  readonly errors: Error[] = [];
  readonly #stop = new AbortController();
  readonly #http: ServedHttp1;

  constructor(member: Backend, options: Partial<MultiplexOptions> = {}, port = 0) {
    const services = options.services ?? createServices(member);
    const onInternalError = (error: Error) => this.errors.push(error);
    this.multiplex = new MultiplexServer({
      backend: member,
      services,
      onInternalError,
      ...options,
    });
    const { signal } = this.#stop;
    const rest = createFetchHandler({ backend: member, services, signal, onInternalError });
    this.#http = new ServedHttp1(withClientSockets(rest, this.multiplex), port);
  }

  get port(): number {
    return this.#http.port;
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.multiplex.close();
    this.#stop.abort();
    await this.#http.shutdown();
  }
}
