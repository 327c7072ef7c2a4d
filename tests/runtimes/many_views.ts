/**
 * Has more live views and waits than Node.js allows listeners by default, and prints the warnings.
 */
import process from "node:process";
import { Live } from "../../src/client/mod.ts";
import { TestCluster } from "../../src/testing/mod.ts";

const warnings: string[] = [];
process.on("warning", ({ message }) => warnings.push(message));
const cluster = await TestCluster.start({ members: 1 });
for (let i = 0; i < 20; i++) await Live.follow(cluster.client, `${i}`, ({ size }) => size);
const view = await Live.follow(cluster.client, "shared", ({ size }) => size);
const { signal } = new AbortController();
const waits = Array.from({ length: 20 }, () => view.until((size) => size > 0, { signal }));
await cluster.client.put("shared", "");
await Promise.all(waits);
await cluster.close();
// Node.js emits a warning in a later tick.
process.on("exit", () => process.stdout.write(JSON.stringify(warnings)));
