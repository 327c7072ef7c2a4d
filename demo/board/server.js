import { serveStatic } from "@hono/deno";
import { issueToken, openStore } from "@kvorum/kvorum/serverless";
import { Hono } from "hono";
import { getCookie, setCookie } from "hono/cookie";

const SESSION_SECONDS = 86_400;
/** A name in any script: it has a letter or digit, and no control characters. */
const NAME = /^(?=.*[\p{L}\p{N}])\P{Cc}{1,64}$/u;

const rootPassword = Deno.env.get("ROOT_PASSWORD");
if (!rootPassword) throw new Error("Set ROOT_PASSWORD");
const store = await openStore({ kv: await Deno.openKv("board.kv"), basePath: "/kv", rootPassword });
const sessionKey = (c) => `sessions/${getCookie(c, "session")}`;
const app = new Hono();

app.all("/kv/*", (c) => store.fetch(c.req.raw, c.env));

// This accepts any name. A real application checks a password or an identity provider here.
app.post("/sign-in", async (c) => {
  const [session, user] = [crypto.randomUUID(), (await c.req.text()).trim().normalize()];
  if (!NAME.test(user)) return c.text("Use up to 64 characters, with a letter or digit", 400);
  await store.client.put(`sessions/${session}`, user, { ttlSeconds: SESSION_SECONDS });
  setCookie(c, "session", session, { httpOnly: true, sameSite: "Strict", maxAge: SESSION_SECONDS });
  return c.body(null);
});

app.post("/sign-out", async (c) => {
  await store.client.delete(sessionKey(c));
  return c.body(null);
});

app.post("/token", async (c) => {
  const user = await store.client.get(sessionKey(c));
  if (user === null) return c.body(null, 401);
  const permissions = [{ access: "readwrite", range: { prefix: "board/" } }];
  return c.text((await issueToken(store.client, { subject: user.text(), permissions })).token);
});

app.use(serveStatic({ root: "dist" }));
Deno.serve({ hostname: "127.0.0.1", port: Number(Deno.env.get("PORT") ?? 8000) }, app.fetch);
