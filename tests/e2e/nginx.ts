import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { freePorts } from "../support/free_ports.ts";
import { programPath } from "../support/programs.ts";

/** Runs nginx with these locations, on one port for HTTP/1.1 and one for cleartext HTTP/2. */
export async function startNginx(
  locations: string,
  [port, h2Port] = freePorts(2),
): Promise<AsyncDisposable & { url: string; h2Url: string }> {
  const listen = `listen 127.0.0.1:${port}; listen 127.0.0.1:${h2Port} http2;`;
  const nginx = await runNginx(`server { ${listen} ${locations} }`);
  return { ...nginx, url: `http://127.0.0.1:${port}`, h2Url: `http://127.0.0.1:${h2Port}` };
}

/** Runs nginx with these directives in its `http` block. */
export async function runNginx(directives: string): Promise<AsyncDisposable> {
  const dir = tempDirectory();
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((name) => `${name}_temp_path ${dir}/${name};`).join("\n");
  Deno.writeTextFileSync(
    `${dir}/nginx.conf`,
    `daemon off; master_process off; pid ${dir}/pid; events {}
     http { access_log off; ${paths} ${directives} }`,
  );
  const args = ["-e", "stderr", "-p", dir, "-c", `${dir}/nginx.conf`];
  const child = new Deno.Command(programPath("nginx"), { args, stdin: "null" }).spawn();
  let hasExited = false;
  const exited = child.status.then(() => hasExited = true);
  // nginx writes its PID file once it listens.
  await until(() => hasExited || [...Deno.readDirSync(dir)].some(({ name }) => name === "pid"));
  if (hasExited) throw new Error("nginx did not start");
  return {
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await exited;
    },
  };
}
