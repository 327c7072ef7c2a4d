/**
 * AWS's sources of credentials, on loopback: STS, SSO, and a container's and an instance's
 * metadata.
 */

export const SSO_TOKEN = "token-of-the-login";
export const WEB_TOKEN = "token-of-the-job";

/** Issues keys whose ID names their source, and whose session token counts the keys issued. */
export class AwsStandIn implements AsyncDisposable {
  readonly url: string;
  issuedCount = 0;
  requestCount = 0;
  /** How many of the first requests get no response. */
  silentCount = 0;
  readonly #closed = Promise.withResolvers<void>();
  readonly #server: Deno.HttpServer<Deno.NetAddr>;

  constructor(tls?: { cert: string; key: string }) {
    const options = { hostname: "127.0.0.1", port: 0, onListen() {}, ...tls };
    this.#server = Deno.serve(options, (request) => this.#respond(request));
    this.url = `${tls ? "https" : "http"}://127.0.0.1:${this.#server.addr.port}`;
  }

  async #respond(request: Request): Promise<Response> {
    const { pathname } = new URL(request.url);
    const form = new URLSearchParams(await request.text());
    if (++this.requestCount <= this.silentCount) await this.#closed.promise;
    const Expiration = new Date(Date.now() + 3_600_000);
    const issue = (AccessKeyId) => (
      { AccessKeyId, SecretAccessKey: "hidden", Token: String(++this.issuedCount), Expiration }
    );
    if (pathname === "/container") return Response.json(issue("container"));
    if (pathname === "/latest/api/token") return new Response("session");
    if (pathname.endsWith("/security-credentials/")) return new Response("role");
    if (pathname.endsWith("/security-credentials/role")) return Response.json(issue("instance"));
    if (request.headers.get("x-amz-sso_bearer_token") === SSO_TOKEN) {
      const keys = { accessKeyId: "sso", secretAccessKey: "hidden", sessionToken: issue().Token };
      return Response.json({ roleCredentials: { ...keys, expiration: Number(Expiration) } });
    }
    const action = form.get("Action");
    const isWeb = form.get("WebIdentityToken") === WEB_TOKEN;
    if (!isWeb && action !== "AssumeRole") return new Response(null, { status: 403 });
    return new Response(
      `<${action}Response><${action}Result><Credentials>` +
        `<AccessKeyId>${isWeb ? "web" : "assumed"}</AccessKeyId>` +
        `<SecretAccessKey>hidden</SecretAccessKey><SessionToken>${issue().Token}</SessionToken>` +
        `<Expiration>${Expiration.toJSON()}</Expiration>` +
        `</Credentials></${action}Result></${action}Response>`,
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#closed.resolve();
    return this.#server.shutdown();
  }
}
