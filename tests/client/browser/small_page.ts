/** A minimal use of the client, whose bundle `tools/check_size.ts` measures. */
import { connect, lock } from "../../../src/client/mod.ts";

const client = connect(location.origin);
await client.put("visits", "1");
document.title = (await client.get("visits"))?.text() ?? "";
await lock(client, "visitor", () => client.put("visits", "2"));
for await (const { events } of client.watch("visits")) document.title = events[0].kv.text();
