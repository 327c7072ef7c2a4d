/** Habits with users, permissions and administration. */
import * as K from "../../mod.ts";
import { MISTAKEN } from "./key_rows.ts";
import { each, KEYS, readable, SECRET, secured, type Table } from "./row.ts";

const BOUNDED = { prefix: "log/", from: "log/2" };

/** What the bearer of a token for a range may read. */
const bearerOf = (range, wrap = (client) => client) =>
  secured(async ({ cluster, client }) => {
    const permissions = [{ access: "read", range }];
    const { token } = await K.issueToken(wrap(client), { permissions });
    return await readable(cluster.connect({ token }));
  });

/** What a user may read after some changes of their role. */
const afterChanges = (change) =>
  secured(async ({ cluster, users, roles }) => {
    await roles.add("r");
    await users.add("ann", SECRET);
    await users.grant("ann", "r");
    await change(roles);
    return await readable(cluster.connect({ user: "ann", password: SECRET }));
  });

const revoked = (granted, range) =>
  afterChanges(async (roles) => {
    for (const each of granted) await roles.grant("r", "read", each);
    await roles.revoke("r", range);
  });

const logsIn = ({ member }, password) =>
  K.logIn(() => member.dial(), { user: "ann", password }).then(() => true, () => false);

const inNamespace = (client) => K.namespaced(client, "log/");

/** Fails with the errors of a client, and whatever they carry. */
async function failure(open) {
  try {
    await using client = open();
    await client.get("a", { deadlineMs: 200 });
  } catch (error) {
    throw new Error(Deno.inspect(error, { depth: 9 }));
  }
}

const URLS = [
  `redis://ann:${SECRET}@127.0.0.1:1`,
  `http://ann:${SECRET}@127.0.0.1:99999`,
  `http://ann:a/${SECRET}@127.0.0.1:1`,
  `ann:${SECRET}@127.0.0.1:x`,
];

/** The rows. */
export const ACCESS_ROWS: Table = {
  connect: [
    ...URLS.map((url, at) => [`a password in URL ${at + 1}`, () => failure(() => K.connect(url)), {
      fails: "Error",
    }]),
    ["{ username }", () => K.connect("a:1", { username: "ann" }), { fails: "Unknown option" }],
  ],
  FetchTransport: [...URLS, `http://ann:${SECRET}@127.0.0.1:1`].map((url, at) => [
    `a password in URL ${at + 1}`,
    () => {
      // As in Node.js and browsers, whose errors quote a URL with credentials.
      const fetch = (request) => Promise.reject(new TypeError(`Cannot fetch ${request.url}`));
      return failure(() => K.connect([], { transport: new K.FetchTransport([url], { fetch }) }));
    },
    { fails: "Error" },
  ]),
  databaseUrl: [["a password in the URL", () => K.databaseUrl(URLS[1], "shop"), { fails: "URL" }]],
  Users: [
    [
      "add(name, undefined)",
      secured(async (fixture) => {
        await fixture.users.add("ann", undefined);
        const before = [await logsIn(fixture, ""), await logsIn(fixture, "undefined")];
        await fixture.users.setPassword("ann", SECRET);
        return [...before, await logsIn(fixture, SECRET)];
      }),
      { gives: "false,false,true" },
    ],
    ["add(name, '')", secured(({ users }) => users.add("ann", "")), { fails: "or null" }],
    ["add(name, null)", secured(({ users }) => users.add("ann", null))],
    [
      "add(name, { password })",
      ({ client }) => new K.Users(client).add("ann", { password: SECRET }),
      {
        fails: "Invalid password",
      },
    ],
    [
      "setPassword(name, '')",
      secured(async (fixture) => {
        await fixture.users.add("ann", SECRET);
        await fixture.users.setPassword("ann", "");
        return await logsIn(fixture, "");
      }),
      { gives: "false" },
    ],
    ["setPassword(name)", ({ client }) => new K.Users(client).setPassword("ann"), {
      fails: "Invalid password",
    }],
  ],
  Roles: [
    ["grant { prefix, from }", afterChanges((roles) => roles.grant("r", "read", BOUNDED)), {
      gives: "log/2,log/3",
    }],
    ...MISTAKEN.map((range) => [
      `grant ${Deno.inspect(range)}`,
      ({ client }) => new K.Roles(client).grant("r", "read", range),
      { fails: "Invalid range" },
    ]),
    [
      "grant outside a namespace",
      ({ client }) => new K.Roles(inNamespace(client)).grant("r", "read", "1"),
      {
        fails: "full prefix",
      },
    ],
    ["revoke { prefix, from }", revoked([BOUNDED, "a"], BOUNDED), { gives: "a" }],
    ["revoke of a range stored as its whole prefix", revoked([{ prefix: "log/" }], BOUNDED), {
      gives: "",
    }],
    ["revoke of both grants", revoked([{ prefix: "log/" }, BOUNDED], BOUNDED), { gives: "" }],
    ["revoke of neither", revoked([], BOUNDED), { fails: "not granted" }],
    ["revoke { from, end }", revoked([{ from: "a" }], { from: "a", end: "b" }), {
      fails: "Invalid range",
    }],
  ],
  issueToken: [
    ["{ prefix, from }", bearerOf(BOUNDED), { gives: "log/2,log/3" }],
    ["{ from, end }", bearerOf({ from: "a", end: "b" }), { fails: "Invalid range" }],
    ["{ prefix: '' }", bearerOf({ prefix: "" }), { fails: "{ all: true }" }],
    ["{ all: true }", bearerOf({ all: true }), { gives: KEYS }],
    ...[
      { all: true },
      { prefix: "1" },
      { prefix: "log" },
      { from: "log/2" },
      { from: "log/2", to: "m" },
      { from: "a", to: "log/2" },
      "log0",
    ].map((range) => [`${Deno.inspect(range)} in a namespace`, bearerOf(range, inNamespace), {
      fails: "full prefix",
    }]),
    [
      "{ all: true } in a cache of a namespace",
      ({ client }) => {
        const permissions = [{ access: "read", range: { all: true } }];
        const cached = K.leasing(inNamespace(client), "cache/");
        return K.issueToken(cached, { permissions }).finally(() => cached.close());
      },
      { fails: "full prefix" },
    ],
    ["an interval in a namespace", bearerOf({ from: "log/2", to: "log/3" }, inNamespace), {
      gives: "log/2",
    }],
    ["a key in a namespace", bearerOf("log/3", inNamespace), { gives: "log/3" }],
    [
      "a permission with its last day",
      ({ client }) =>
        K.issueToken(client, { permissions: [{ access: "read", range: "a", until: 1 }] }),
      { fails: "Unknown option until" },
    ],
    ["{ prefix } in a namespace", bearerOf({ prefix: "log/" }, inNamespace), {
      gives: "log/1,log/2,log/3",
    }],
  ],
  logIn: [
    ["empty credentials", secured(({ member }) => K.logIn(() => member.dial(), { token: "" })), {
      fails: "user name is empty",
    }],
  ],
  databaseTokenAdd: ["read", { readonly: true }, { readOnly: "" }, { ttlSeconds: 0 }].map((
    options,
  ) => [
    Deno.inspect(options),
    ({ client }) => K.databaseTokenAdd(client, "shop", options),
    { fails: options.ttlSeconds === 0 ? "ttlSeconds" : "readOnly" },
  ]),
  memberAdd: [
    ["an undefined URL", ({ client }) => K.memberAdd(client, [undefined]), {
      fails: "Invalid peerUrls",
    }],
    ["{ isLearner }", ({ client }) => K.memberAdd(client, ["http://a:1"], { isLearner: true }), {
      fails: "learner",
    }],
  ],
  snapshot: [["a namespace", ({ client }) => K.snapshot(inNamespace(client)), {
    fails: "without a namespace",
  }]],
  ...each(
    "databaseCreate databaseDrop databaseTokenRemove memberRemove memberPromote moveLeader",
    (name) => [["an undefined name or ID", ({ client }) => K[name](client), { fails: "Invalid" }]],
  ),
  memberUpdate: [["an undefined ID", ({ client }) => K.memberUpdate(client, undefined, []), {
    fails: "Invalid",
  }]],
  disarm: [["a type for the alarm", ({ client }) => K.disarm(client, "NOSPACE"), {
    fails: "Invalid",
  }]],
  authDisable: "It takes only the options of a wait.",
  ...each(
    "alarms authEnable authStatus databaseList defragment hashKv memberList status",
    "It takes no range, name or credential, and removes nothing.",
  ),
};
