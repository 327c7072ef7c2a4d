/** The installed package's declarations, under a user's compiler options. */
import { assertEquals } from "@std/assert";
import denoJson from "../../deno.json" with { type: "json" };
import { typeErrorsOf } from "./type_check.ts";

/** These entry points need the types of Deno or of the Workers runtime. */
const OTHER_RUNTIMES = ["./cli", "./cloudflare", "./cloudflare/slim", "./storage/deno-kv"];

Deno.test("each entry point compiles without the DOM's types", async () => {
  const lines = Object.keys(denoJson.exports).filter((path) => !OTHER_RUNTIMES.includes(path))
    .map((path, at) => `export * as entry${at} from "@kvorum/kvorum${path.slice(1)}";`);
  assertEquals(await typeErrorsOf({ "main.mts": lines.join("\n") }, ["esnext"]), []);
});

const PROGRAM = `
import { compare, type Jsonified, type KeyValue, KvorumClient, op, typed } from "@kvorum/kvorum";
declare const client: KvorumClient;
declare const kv: KeyValue;
interface Card { title: string }

export const load = async (): Promise<Card> => kv.json();
export const later: Promise<Card> = client.get("k").then((it) => it!.json());
type Rule = boolean | ["not", Rule] | ["all", ...Rule[]];
export const rule: Rule | undefined = (await typed<Rule>(client).get("k"))?.value;
export const pair: [card?: Card, at?: string] = kv.json<[card?: Card, at?: Date]>();
export const times: string[] = kv.json<readonly Date[]>();
export const filled: string[] & { 0: string } = kv.json<string[] & { 0: string }>();
export const ids = <T extends { id: string }>() => kv.json<T[]>().map((item) => item.id);
export const data = <T,>(): Jsonified<T> => kv.json<{ data: T }>().data;
export const rows = <T,>(): Record<string, Jsonified<T>> => kv.json<Record<string, T>>();
// @ts-expect-error JSON has no dates.
export const date: Date = kv.json<{ at: Date }>().at;

const { results } = await client.txn().when(compare.missing("k")).do(op.put("k", "")).commit();
export const first: object | undefined = results[0];
// @ts-expect-error A text is no operation.
client.txn().do("put");
// @ts-expect-error The member is internal.
client.transport;
// @ts-expect-error The constructor is internal.
new KvorumClient();
`;

Deno.test("the types follow JSON's changes, and hide the internal members", async () => {
  assertEquals(await typeErrorsOf({ "main.mts": PROGRAM }, ["esnext"]), []);
});
