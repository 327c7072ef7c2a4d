/** KV Connect through a read replica, which holds no databases: the member's side of the relay. */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { setRemote, UNKNOWN_REMOTE } from "../../base/remote.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import {
  type DatabaseRelayRequest,
  type DatabaseRelayResponse,
  DATABASES_PATH,
} from "../../proto/database.ts";
import type { CallContext } from "../call_context.ts";
import { pathOf } from "../request_url.ts";
import type { KvConnect } from "./kv_connect.ts";

/** A read may return 64 MiB; smaller messages let the stream's flow control work. */
const CHUNK_BYTES = 262_144;

/** Serves the requests that read replicas relay. */
export type Relay = (
  request: DatabaseRelayRequest,
  context: CallContext,
) => AsyncIterable<DatabaseRelayResponse>;

/** Serves a relayed request: first the status, then the body in chunks. */
export async function* serveRelayed(
  kvConnect: KvConnect,
  relayed: DatabaseRelayRequest,
  { signal, remote = UNKNOWN_REMOTE }: CallContext,
): AsyncGenerator<DatabaseRelayResponse> {
  const request = toRequest(relayed, signal ?? null);
  setRemote(request, remote);
  const { status, headers, body } = await kvConnect.route(pathOf(request.url), request);
  const reader = (body as ReadableStream<Uint8Array>).getReader();
  const cancel = () => reader.cancel();
  signal?.addEventListener("abort", cancel, { once: true });
  try {
    yield { status, contentType: headers.get("content-type") ?? "", body: EMPTY_BYTES };
    for (let read; !signal?.aborted && !(read = await reader.read()).done;) {
      for (let at = 0; at < read.value.length; at += CHUNK_BYTES) {
        yield { status: 0, contentType: "", body: read.value.subarray(at, at + CHUNK_BYTES) };
      }
    }
  } finally {
    signal?.removeEventListener("abort", cancel);
    await cancel();
  }
}

function toRequest(relayed: DatabaseRelayRequest, signal: AbortSignal | null): Request {
  const { url, authorization, databaseId, body } = relayed;
  const headers = { authorization, "x-denokv-database-id": databaseId };
  try {
    if (!pathOf(new URL(url).href).startsWith(DATABASES_PATH)) throw new TypeError("Wrong path");
    return new Request(url, { method: "POST", headers, body: body.slice(), signal });
  } catch (cause) {
    const text = "kvorum: the relayed request is not a KV Connect request";
    throw new RpcError(GrpcCode.INVALID_ARGUMENT, text, { cause });
  }
}
