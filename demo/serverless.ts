/**
 * A ticket counter that stays correct across any number of instances. To run it on Deno Deploy,
 * create an app with this file as its entry point and assign it a Deno KV database. Locally:
 *
 *     deno run -A demo/serverless.ts    # then open http://localhost:8000/tickets
 *
 * Set KVORUM_ROOT_PASSWORD to use the API and, after `deno task build`, the dashboard at /.
 */
import { KvorumError, lock, op, openStore } from "@kvorum/kvorum/serverless";

const LAST = "tickets/last";
const instance = crypto.randomUUID().slice(0, 8);

const store = await openStore({
  kv: await Deno.openKv(),
  rootPassword: Deno.env.get("KVORUM_ROOT_PASSWORD"),
});
const { client } = store;
// The host replaces an instance that exits.
store.closed.then(() => Deno.exit(1));

/** Takes the next ticket. A crashed instance holds the lock for at most 5 seconds. */
function takeTicket(): Promise<Response> {
  return lock(client, "tickets/lock", { ttlSeconds: 5, deadlineMs: 20_000 }, async (held) => {
    const number = (JSON.parse((await client.get(LAST))?.text() ?? "{}").number ?? 0) + 1;
    const ticket = { number, instance };
    // Fencing: the write fails if this instance was frozen for so long that it lost the lock.
    const { succeeded } = await client.txn()
      .when(held.fence)
      .do(op.put(LAST, JSON.stringify(ticket)))
      .commit();
    return succeeded ? Response.json(ticket) : new Response("Lost the lock\n", { status: 503 });
  });
}

/** Streams each new ticket, whichever instance issued it, as a server-sent event. */
async function streamTickets(): Promise<Response> {
  const watch = client.watch(LAST);
  await watch.opened();
  const batches = watch[Symbol.asyncIterator]();
  const events = new ReadableStream<string>({
    start: (stream) => stream.enqueue(": connected\n\n"),
    async pull(stream) {
      const { done, value } = await batches.next();
      if (done) return stream.close();
      for (const { kv } of value.events) stream.enqueue(`data: ${kv.text()}\n\n`);
    },
    cancel: () => watch.close(),
  });
  const headers = { "content-type": "text/event-stream" };
  return new Response(events.pipeThrough(new TextEncoderStream()), { headers });
}

const PAGE = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Tickets</title>
<h1>Tickets</h1>
<p>Open this page in several windows. Each number is issued once.</p>
<button>Take a ticket</button> <output></output>
<ul aria-live="polite"></ul>
<script>
  document.querySelector("button").onclick = async () => {
    const response = await fetch("/tickets", { method: "POST" });
    document.querySelector("output").textContent =
      response.ok ? "Your number is " + (await response.json()).number : await response.text();
  };
  new EventSource("/tickets/events").onmessage = ({ data }) => {
    const { number, instance } = JSON.parse(data);
    const item = document.createElement("li");
    item.textContent = "Ticket " + number + ", from instance " + instance;
    document.querySelector("ul").prepend(item);
  };
</script>
</html>`;

Deno.serve(async (request, info) => {
  const { pathname } = new URL(request.url);
  try {
    if (pathname === "/tickets/events") return await streamTickets();
    if (pathname !== "/tickets") return await store.fetch(request, info);
    if (request.method === "POST") return await takeTicket();
    return new Response(PAGE, { headers: { "content-type": "text/html; charset=utf-8" } });
  } catch (error) {
    if (!(error instanceof KvorumError)) throw error;
    return new Response(`${error.message}\n`, { status: 503 });
  }
});
