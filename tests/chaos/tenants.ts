/** The contract suite's check that a runaway page stops at its allowance, and stops no other. */
import type { KvorumClient } from "../../src/client/mod.ts";
import type { Stage } from "./host.ts";

const PASSWORD = "the password of the contract suite";
const QUOTA_BYTES = 200_000;
const VALUE = "x".repeat(10_000);
const WRITES_AT_ONCE = 30;
const ROUNDS = 3;
const DEADLINE_MS = 60_000;

/** Enables authentication for the time of the check, so it must follow the workloads. */
export async function checkTenants(stage: Stage, endpoints: readonly string[]): Promise<void> {
  const { kvorum, truth, findings } = stage;
  const users = new kvorum.Users(truth);
  await users.add("root", PASSWORD);
  await users.grant("root", "root");
  await kvorum.authEnable(truth);
  await using clients = new AsyncDisposableStack();
  // A server counts only the writes in flight that pass through it.
  const connect = (login: object) =>
    clients.use(kvorum.connect(endpoints[0], { ...login, deadlineMs: DEADLINE_MS }));
  const root = connect({ user: "root", password: PASSWORD });
  const tenant = async (subject: string): Promise<KvorumClient> => {
    const permissions = [{
      access: "readwrite",
      range: { prefix: `tenants/${subject}/` },
    }] as const;
    const { token } = await kvorum.issueToken(root, {
      subject,
      permissions,
      quotaBytes: QUOTA_BYTES,
    });
    return connect({ token });
  };
  const [runaway, neighbour] = [await tenant("runaway"), await tenant("neighbour")];
  const flood = (key: string) =>
    runaway.put(`tenants/runaway/${key}`, VALUE).catch((error) => {
      if (error.code !== "RESOURCE_EXHAUSTED") throw error;
      findings.count("writes over the allowance");
    });
  for (let round = 0; round < ROUNDS; round++) {
    await Promise.all([
      ...Array.from({ length: WRITES_AT_ONCE }, (_, i) => flood(`${round}/${i}`)),
      kvorum.lock(
        neighbour,
        "tenants/neighbour/lock",
        () => neighbour.put(`tenants/neighbour/${round}`, VALUE),
      ),
    ]);
  }
  const { count } = await root.range({ prefix: "tenants/runaway/" }, { keysOnly: true });
  // Each key counts with its name and 256 bytes, so one value less fits.
  const expected = QUOTA_BYTES / VALUE.length - 1;
  if (count !== expected) findings.report(`an allowance for ${expected} values holds ${count}`);
  await runaway.delete({ prefix: "tenants/runaway/" });
  await runaway.put("tenants/runaway/again", VALUE);
  await kvorum.authDisable(root);
  for (const endpoint of endpoints) await untilOpen(stage, endpoint);
}

/** An anonymous call never makes a server catch up, so each one is refused until it has. */
async function untilOpen({ kvorum, until }: Stage, endpoint: string): Promise<void> {
  await using client = kvorum.connect(endpoint, { deadlineMs: DEADLINE_MS });
  await until(
    `${endpoint} to disable authentication`,
    () =>
      client.get("tenants/").then(() => true, (error) => {
        if (!error.message.includes("user name is empty")) throw error;
        return false;
      }),
  );
}
