/**
 * A shopping cart for each user that updates live in all tabs, reloads offline and signs out
 * everywhere.
 *
 *     deno run -A demo/cart/main.ts                  # on the serverless store, in memory
 *     KVORUM_USER=root:PASSWORD deno run -A demo/cart/main.ts http://127.0.0.1:2379
 *
 * A cluster needs authentication enabled and `--cors http://127.0.0.1:8000`. PORT changes the port.
 */
import { authStatus, connect } from "@kvorum/kvorum";
import { openStore } from "@kvorum/kvorum/serverless";
import { cartApp } from "./app.ts";

const listen = { hostname: "127.0.0.1", port: Number(Deno.env.get("PORT") ?? 8000) };

if (Deno.args.length > 0) {
  const [user, ...password] = (Deno.env.get("KVORUM_USER") ?? "").split(":");
  const client = connect(Deno.args, { user, password: password.join(":") });
  if (!(await authStatus(client)).isEnabled) {
    throw new Error(
      "The cart needs a cluster with authentication enabled: see docs/operate/authentication.md",
    );
  }
  Deno.serve(listen, await cartApp(client, Deno.args));
} else {
  const origin = `http://${listen.hostname}:${listen.port}`;
  const kv = await Deno.openKv(":memory:");
  const cors = [`http://localhost:${listen.port}`];
  const store = await openStore({ kv, rootPassword: crypto.randomUUID(), cors });
  const app = await cartApp(store.client, [origin]);
  Deno.serve(listen, (request) => {
    const isKvorum = new URL(request.url).pathname.startsWith("/kvorum/");
    return isKvorum ? store.fetch(request) : app(request);
  });
}
