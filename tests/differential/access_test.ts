/**
 * Users with random roles send random requests to Kvorum and a real etcd, while users and roles
 * change. Both must allow and deny the same requests with the same messages. Where etcd has closed
 * a hole since the installed release, the newer rule applies (`newer_access_rules.ts`).
 */
import { assert, assertEquals } from "@std/assert";
import fc from "../support/packages/fast_check.ts";
import { lacks } from "../support/programs.ts";
import { SEED } from "../support/seed.ts";
import { base64, FROM_KEY } from "./keys.ts";
import { KNOWN_DIFFERENCES, type KnownDifference } from "./known_differences.ts";
import { LEASES } from "./kv_arbitraries.ts";
import { type AccessRule, NEWER_ACCESS_RULES } from "./newer_access_rules.ts";
import { type Call, call, resolveRevisions } from "./sequence.ts";
import { ServerPair } from "./server_pair.ts";
import { responseText } from "./transcript.ts";
import { PASSWORD, ROLES, turn, USERS } from "./user_arbitraries.ts";

const TURNS = 25;
const ANY_KEY = base64("~");
const DENIED = "etcdserver: permission denied";

/** A server and the tokens that it has issued. */
class Site {
  readonly #tokens = new Map<string, string>();

  constructor(readonly url: string) {}

  async send(user: string, { path, method, body }: Call): Promise<string> {
    const token = this.#tokens.get(user);
    const headers: HeadersInit = token === undefined ? {} : { authorization: token };
    const response = await fetch(this.url + path, { method, body, headers });
    const text = path === "/v3/watch" ? await firstLineOf(response) : await response.text();
    const contentType = response.headers.get("content-type") ?? "";
    const reply = { status: response.status, contentType, body: text.trim() };
    // Cluster and maintenance responses are server-specific.
    const isOwn = response.ok && /cluster|maintenance/.test(path);
    return isOwn ? "200 server-specific" : responseText(reply, 0);
  }

  async mustDo(path: string, request: object): Promise<void> {
    const reply = await this.send("root", call(path, request));
    assert(reply.startsWith("200 "), `${path} ${reply}`);
  }

  /** Gets a new token, which a user needs after being recreated or changing password. */
  async logIn(name: string): Promise<void> {
    const body = JSON.stringify({ name, password: PASSWORD });
    const response = await fetch(`${this.url}/v3/auth/authenticate`, { method: "POST", body });
    const { token = "none" } = await response.json();
    this.#tokens.set(name, token);
  }

  /** Creates root and enables authentication. */
  async enableAuth(): Promise<void> {
    await this.mustDo("/v3/auth/user/add", { name: "root", password: PASSWORD });
    await this.mustDo("/v3/auth/user/grant", { user: "root", role: "root" });
    await this.mustDo("/v3/auth/enable", {});
    await this.logIn("root");
  }

  /** Deletes all keys and leases, and resets users and roles. */
  async clear(): Promise<void> {
    await this.mustDo("/v3/kv/deleterange", { key: FROM_KEY, range_end: FROM_KEY });
    for (const ID of [...LEASES, "404"]) await this.send("root", call("/v3/lease/revoke", { ID }));
    await this.send("root", call("/v3/auth/user/delete", { name: "dan" }));
    for (const name of USERS) {
      const added = await this.send(
        "root",
        call("/v3/auth/user/add", { name, password: PASSWORD }),
      );
      if (added.startsWith("200 ")) await this.logIn(name);
      await this.send("root", call("/v3/auth/user/revoke", { name, role: "root" }));
    }
    for (const name of [...ROLES, "r5", "root"]) {
      await this.send("root", call("/v3/auth/role/delete", { role: name }));
    }
    for (const name of ROLES) await this.mustDo("/v3/auth/role/add", { name });
  }
}

async function firstLineOf(response: Response): Promise<string> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  while (!text.includes("\n")) {
    const { done, value } = await reader.read();
    if (done) return text;
    text += value;
  }
  await reader.cancel();
  return text.slice(0, text.indexOf("\n"));
}

/** Two servers that get the same requests from the same users. */
class Comparison {
  requestCount = 0;
  deniedCount = 0;
  readonly #sites: readonly Site[];

  constructor(sites: readonly Site[]) {
    this.#sites = sites;
  }

  /** Resets both servers and returns their common revision. */
  async clear(): Promise<number> {
    await Promise.all(this.#sites.map((site) => site.clear()));
    await align(this.#sites);
    const [ours, theirs] = await Promise.all(this.#sites.map(revisionOf));
    assertEquals(ours, theirs);
    return ours;
  }

  /** Sends a request to both. Returns the known difference that explains a mismatch, if any. */
  async differ(user: string, request: Call): Promise<AccessRule | KnownDifference | null> {
    const [ours, theirs] = await Promise.all(this.#sites.map((site) => site.send(user, request)));
    this.requestCount++;
    if (ours.includes(DENIED)) this.deniedCount++;
    if (/user\/(add|changepw)$/.test(request.path) && ours.startsWith("200 ")) {
      const { name } = JSON.parse(request.body);
      await Promise.all(this.#sites.map((site) => site.logIn(name)));
    }
    if (ours === theirs) return null;
    const rules = [...NEWER_ACCESS_RULES, ...KNOWN_DIFFERENCES];
    const rule = rules.find(({ explains }) => explains(ours, theirs, request));
    const about = `${user} ${request.path} ${request.body}`;
    assert(rule !== undefined, `${about}\n  Kvorum: ${ours}\n  etcd:   ${theirs}`);
    return rule;
  }

  /** Compares the servers on random scenarios. */
  async search(seed: number, turnCount: number): Promise<void> {
    for (const userRequests of await fc.sample(turn, { seed, numRuns: turnCount })) {
      const base = await this.clear();
      for (const [user, request] of userRequests) {
        const body = resolveRevisions(request.body, base);
        const rule = await this.differ(user, { ...request, body });
        if (rule?.diverges === true) break;
      }
    }
  }
}

Deno.test({
  name: "Kvorum grants and denies access as etcd does",
  ignore: lacks("etcd"),
  async fn(t) {
    await using pair = await ServerPair.start();
    const sites = pair.clientUrls.map((url) => new Site(url));
    await Promise.all(sites.map((site) => site.enableAuth()));
    const comparison = new Comparison(sites);
    for (const rule of NEWER_ACCESS_RULES) {
      await t.step(`known: ${rule.what}`, async () => {
        await comparison.clear();
        const differences = [];
        for (const request of rule.example) differences.push(await comparison.differ(...request));
        assertEquals(differences.at(-1)?.what, rule.what, "The servers no longer differ");
      });
    }
    await t.step(`random requests of seed ${SEED}`, async () => {
      await comparison.search(SEED, TURNS);
      const { requestCount, deniedCount } = comparison;
      assert(deniedCount > 100, `${deniedCount} of ${requestCount} requests were denied`);
    });
  },
});

/** Brings the servers to a common revision, because some known differences make them diverge. */
async function align(sites: readonly Site[]): Promise<void> {
  const revisions = await Promise.all(sites.map(revisionOf));
  const last = Math.max(...revisions) + 1;
  for (const [i, site] of sites.entries()) {
    for (let at = revisions[i]; at < last; at++) await site.mustDo("/v3/kv/put", { key: ANY_KEY });
    await site.mustDo("/v3/kv/deleterange", { key: ANY_KEY });
    // A compaction may have succeeded on only one server, which would affect later requests.
    await site.mustDo("/v3/kv/compaction", { revision: String(last) });
  }
}

async function revisionOf(site: Site): Promise<number> {
  const reply = await site.send("root", call("/v3/kv/range", { key: ANY_KEY }));
  return Number(/"revision":"R\+(\d+)"/.exec(reply)?.[1]);
}
