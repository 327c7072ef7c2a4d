/** The guide's OAuth example, with a provider that accepts each refresh token once. */
import { assertEquals, assertRejects } from "@std/assert";
import { compare, lock, op, SessionLostError } from "../../src/client/mod.ts";
import { withRig } from "../client/situations/rig.ts";
import { blocksOf } from "../integrations/cloudflare/guide.ts";

/** Returns the guide's `accessToken`. The provider awaits `duringRefresh` before it responds. */
async function example({ open }, duringRefresh) {
  const block = blocksOf("build/locks.md", "ts").find((it) => it.includes("accessToken"));
  const code = block.slice(block.indexOf("const stored"), block.indexOf("console.log"));
  let count = 0;
  async function refresh(given) {
    assertEquals(given, `refresh-${count++}`, "invalid_grant");
    if (count === 1) await duringRefresh();
    return { access: `access-${count}`, refresh: `refresh-${count}` };
  }
  const client = await open();
  await client.put("oauth/refresh", "refresh-0");
  const scope = { client, refresh, compare, lock, op };
  return new Function(...Object.keys(scope), `${code} return accessToken;`)(
    ...Object.values(scope),
  );
}

for (const outageMs of [11_500, 60_000]) {
  Deno.test(`the OAuth example keeps its refresh token through an outage of ${outageMs} ms`, () =>
    withRig("WebSocket", async (rig) => {
      const { link, sleep, root } = rig;
      const accessToken = await example(rig, () => {
        link.isDown = true;
        sleep(outageMs).then(() => link.isDown = false);
        return sleep(4_000);
      });
      await assertRejects(accessToken, SessionLostError);
      assertEquals(await accessToken(), "access-1");
      await root.delete("oauth/access");
      assertEquals(await accessToken(), "access-2");
    }));
}

Deno.test("the OAuth example does not undo a sign-out during its refresh", () =>
  withRig("WebSocket", async (rig) => {
    const accessToken = await example(rig, () => rig.root.delete("oauth/refresh"));
    await assertRejects(accessToken, Error, "signed out");
    assertEquals((await rig.root.range({ prefix: "oauth/" })).count, 0);
  }));
