import {
  type EmbeddedOptions,
  InProcessMember,
  type KvorumClient,
} from "../../../src/host/embedded/mod.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { freePorts } from "../../support/free_ports.ts";

export const PEER_SECRET = "s".repeat(32);

/** Opens a member in memory, and serves it on a free port until `stack` is disposed. */
export async function serveMember(
  stack: AsyncDisposableStack,
  options: Partial<EmbeddedOptions>,
  route: (request: Request) => Response | null = () => null,
): Promise<{ url: string; member: InProcessMember; client: KvorumClient }> {
  const [port] = freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const own = { storage: memoryLogStore(), peerUrls: [url], peerSecret: PEER_SECRET };
  const member = await InProcessMember.open({ ...own, ...options });
  const { fetch } = member;
  const at = { hostname: "127.0.0.1", port, onListen() {} };
  stack.use(Deno.serve(at, (request) => route(request) ?? fetch(request)));
  stack.use(member);
  return { url, member, client: stack.use(member.connect({ deadlineMs: 60_000 })) };
}
