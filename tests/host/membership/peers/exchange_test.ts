import { assertEquals } from "@std/assert";
import { SeededPrng } from "../../../../src/base/prng.ts";
import { Exchange } from "../../../../src/host/membership/peers/exchange.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const self = {
  id: 1n,
  name: "a",
  peerUrls: [],
  clientUrls: [],
  isLearner: false,
  instanceId: new Uint8Array(16),
};
const cluster = {
  levelMax: 6,
  index: 0,
  clusterId: 0n,
  leader: 0n,
  members: [],
  founders: [],
  token: "",
};
const PROFILE = { state: "empty", self, list: [], ...cluster };
const DENO = "error sending request for url (http://b/members): client error (Connect): ";

Deno.test("Exchange reports an unreachable peer's URL once, with a short cause", async () => {
  const causes = {
    [`${DENO}tcp connect error: Connection refused (os error 111)`]: "connection refused",
    "connect ECONNREFUSED 127.0.0.1:80": "connection refused",
    [`${DENO}invalid peer certificate: Expired`]: "invalid peer certificate: Expired",
  };
  for (const [message, cause] of Object.entries(causes)) {
    const post = () => Promise.reject(new TypeError("fetch failed", { cause: new Error(message) }));
    const settings = { clock: new ManualClock(), prng: new SeededPrng(1), secret: null, post };
    const exchange = new Exchange(settings, new AbortController().signal);
    const { text } = await exchange.request("http://b", "profile", PROFILE);
    assertEquals(text, `http://b/kvorum/members is unreachable (${cause})`);
  }
});
