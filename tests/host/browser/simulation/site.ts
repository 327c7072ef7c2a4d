/** A site in virtual time: its store, the tokens that it issues, and one visitor's browser. */
import { createHash } from "node:crypto";
import { authEnable, connect, issueToken, type KvorumClient, Users } from "../../../../mod.ts";
import type { Channel } from "../../../../src/net/channel/channel.ts";
import { Deployment } from "../../../backend/serverless/deployment.ts";
import { Browser } from "./browser.ts";
import { Network } from "./channels.ts";

/** The users who may read `NAME/secret` and `team/`. Any other may read no selected key. */
export const USERS = ["ann", "bob"];

/** The options of every replica, besides its credentials. */
export const OPTIONS = {
  worker: "/worker.js",
  endpoints: ["https://site.invalid/kv"],
  select: [...USERS, "team", "extra"].map((name) => ({ prefix: `${name}/` })),
};

export interface Site {
  readonly deployment: Deployment;
  readonly network: Network;
  readonly browser: Browser;
  /** A client with all rights, which no fault affects. */
  readonly root: KvorumClient;
  /** Connects a client directly, without a replica. `onDial` receives each of its channels. */
  connectWith(
    token: () => string | Promise<string>,
    onDial?: (channel: Channel) => void,
  ): KvorumClient;
  /** With `hasExtra`, the user may also read `extra/NAME`. */
  tokenOf(
    user: string,
    options?: {
      hasExtra?: boolean;
      hasSubject?: boolean;
      ttlSeconds?: number;
      quotaBytes?: number;
    },
  ): Promise<string>;
}

/** Runs virtual time until `scenario` ends. */
export async function withSite<T>(seed: number, scenario: (site: Site) => Promise<T>): Promise<T> {
  using _hashes = synchronousHashes();
  return await new Deployment(seed).run(async (it) => await scenario(await startSite(it)));
}

async function startSite(deployment: Deployment): Promise<Site> {
  const { world, clock } = deployment;
  const { stack } = await deployment.start();
  const dial = () => stack.sockets.connect();
  const root = connect(dial, { user: "root", password: "root", clock, prng: world.prng });
  await new Users(root).add("root", "root");
  await new Users(root).grant("root", "root");
  await authEnable(root);
  for (const user of USERS) {
    await root.put(`${user}/secret`, `"secret of ${user}"`);
    await root.put(`extra/${user}`, `"extra of ${user}"`);
  }
  const network = new Network(dial);
  return {
    deployment,
    network,
    browser: new Browser(world, clock, network),
    root,
    connectWith: (token, onDial) =>
      connect(() => {
        const channel = dial();
        onDial?.(channel);
        return channel;
      }, { token, clock, prng: world.prng }),
    async tokenOf(user, { hasExtra = false, hasSubject = true, ttlSeconds = 20, quotaBytes } = {}) {
      const prefixes = [`${user}/`];
      if (USERS.includes(user)) prefixes.push("team/", ...hasExtra ? [`extra/${user}`] : []);
      const permissions = prefixes.map((prefix) => ({ access: "readwrite", range: { prefix } }));
      const options = { permissions, ttlSeconds, quotaBytes, ...hasSubject && { subject: user } };
      return (await issueToken(root, options)).token;
    },
  };
}

/** Web Crypto hashes a password on another thread, while virtual time would run on. */
export function synchronousHashes(): Disposable {
  const { importKey, deriveBits } = crypto.subtle;
  Object.assign(crypto.subtle, {
    importKey: (_format, password) => password,
    deriveBits: (_algorithm, password, bits) =>
      createHash("sha512").update(password).digest().subarray(0, bits / 8),
  });
  return { [Symbol.dispose]: () => void Object.assign(crypto.subtle, { importKey, deriveBits }) };
}
