/** A real HAProxy on loopback. A test that uses it declares `{ ignore: lacks("haproxy") }`. */
import { Authority } from "./certificate_authority.ts";
import { freePorts } from "./free_ports.ts";
import { programPath } from "./programs.ts";
import { tempDirectory } from "./temp_directory.ts";
import { until } from "./until.ts";

/** A load balancer with a plain port, one with TLS that offers HTTP/2, and one that requires it. */
export interface Haproxy extends AsyncDisposable {
  readonly ports: { readonly http: number; readonly https: number; readonly http2: number };
  /** The environment variables with which a runtime trusts its certificate. */
  readonly trust: Record<string, string>;
}

/** @param backend The lines of the backend's section, such as `server a 127.0.0.1:2379`. */
export async function startHaproxy(backend: readonly string[]): Promise<Haproxy> {
  const directory = tempDirectory();
  const authority = await Authority.create("proxy");
  const { cert, key } = await authority.issue();
  const [http, https, http2] = freePorts(3);
  const caFile = `${directory}/ca.pem`;
  const config = [
    "defaults",
    "mode http",
    "timeout connect 5s",
    "timeout client 1h",
    "timeout server 1h",
    "listen store",
    `bind 127.0.0.1:${http}`,
    `bind 127.0.0.1:${https} ssl crt own.pem alpn h2,http/1.1`,
    `bind 127.0.0.1:${http2} ssl crt own.pem alpn h2 proto h2`,
    ...backend,
  ];
  await Deno.writeTextFile(caFile, authority.certificate.cert);
  await Deno.writeTextFile(`${directory}/own.pem`, `${cert}\n${key}`);
  return {
    ...await runHaproxy(config.join("\n"), https, directory),
    ports: { http, https, http2 },
    trust: { NODE_EXTRA_CA_CERTS: caFile, DENO_CERT: caFile },
  };
}

/** Runs HAProxy with a whole configuration, and waits until it listens on `port`. */
export async function runHaproxy(
  config: string,
  port: number,
  directory: string = tempDirectory(),
): Promise<AsyncDisposable> {
  await Deno.writeTextFile(`${directory}/haproxy.cfg`, `${config}\n`);
  const child = new Deno.Command(programPath("haproxy"), {
    args: ["-db", "-q", "-n", "500", "-f", "haproxy.cfg"],
    cwd: directory,
    stdin: "null",
  }).spawn();
  await until(() =>
    Deno.connect({ hostname: "127.0.0.1", port }).then(
      (it) => (it.close(), true),
      () => false,
    )
  );
  return {
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await child.status;
    },
  };
}
