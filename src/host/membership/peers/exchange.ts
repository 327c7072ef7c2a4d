/**
 * Carries the messages of the `peers` protocol over HTTP, which unlike a WebSocket shows why a
 * request failed.
 *
 * Safety: a response is signed together with its request, which holds a random challenge. A valid
 * response is therefore fresh, and proves that its sender has the secret; a header that a proxy has
 * logged is not enough. A request can be replayed, so it only ever prompts its receiver to send a
 * challenge.
 */
import { MalformedBytesError } from "../../../base/byte_reader.ts";
import { messageOf } from "../../../base/error_message.ts";
import { toHex } from "../../../base/hex.ts";
import { randomBytes } from "../../../base/prng.ts";
import { decodeUtf8 } from "../../../base/utf8.ts";
import { decodeBase64, encodeBase64 } from "../../../proto/base64.ts";
import { LIST_TIMEOUT_MS, MEMBERS_PATH } from "../member_list.ts";
import { PEER_REFUSAL } from "../peer_secret.ts";
import { httpUrl } from "../peer_urls.ts";
import { decodeMessage, encodeMessage, type Message, type Profile } from "./messages.ts";
import type { GroupSettings } from "./settings.ts";

const VERSION = "kvorum-peers/1";
const CHALLENGE_BYTES = 16;
/** The size limit of a message: ten times what a cluster of a hundred members needs. */
const REQUEST_LENGTH_MAX = 262_144;
/**
 * Timeouts by request. "admit" is longer, because its receiver makes two requests and a membership
 * change before it responds.
 */
const TIMEOUTS_MS = { profile: LIST_TIMEOUT_MS, admit: 15_000 } as const;

/** Why a request to a peer URL got no valid response. */
export interface Failure {
  readonly kind: "failed";
  /** The dialled URL and the cause. */
  readonly text: string;
  /** Whether the failure lasts until an operator fixes it. */
  readonly isPermanent: boolean;
}

/** Sends and serves signed messages. */
export class Exchange {
  readonly #settings: GroupSettings;
  readonly #stopped: AbortSignal;

  constructor(settings: GroupSettings, stopped: AbortSignal) {
    this.#settings = settings;
    this.#stopped = stopped;
  }

  /** Sends a request to the process at a peer URL. It never rejects. */
  async request(
    peerUrl: string,
    kind: keyof typeof TIMEOUTS_MS,
    profile: Profile,
  ): Promise<Message | Failure> {
    const { clock, prng, secret, post, wording, proxyVariable } = this.#settings;
    const url = httpUrl(peerUrl, MEMBERS_PATH);
    const failure = (cause: string, isPermanent = false): Failure => {
      return { kind: "failed", text: `${url} ${cause}`, isPermanent };
    };
    const transportFailure = (cause: string): Failure => {
      const variable = proxyVariable?.(url) ?? null;
      if (variable === null) return failure(cause);
      return failure(
        `${cause}. ${variable} sends this request through a proxy: add the peers' hosts to NO_PROXY`,
      );
    };
    if (this.#stopped.aborted) return failure("was not dialled, because this member has stopped");
    const body = this.#seal({ kind, text: toHex(randomBytes(prng, CHALLENGE_BYTES)), profile }, "");
    const headers: Record<string, string> = {};
    if (secret !== null) headers.authorization = `Bearer ${secret.credential}`;
    const timeout = new AbortController();
    const timer = clock.after(TIMEOUTS_MS[kind], () => timeout.abort());
    const signal = AbortSignal.any([this.#stopped, timeout.signal]);
    try {
      const { status, text } = await post(url, { body, headers, signal });
      const response = text === PEER_REFUSAL ? "wrong secret" : this.#open(text, body);
      if (typeof response !== "string") return response;
      if (response === "wrong secret") return failure(`has another ${wording.peerSecret}`, true);
      return transportFailure(
        `responds with status ${status}, not as a member with ${wording.peers}`,
      );
    } catch (error) {
      if (signal.aborted) return transportFailure(`did not respond within ${TIMEOUTS_MS[kind]} ms`);
      return transportFailure(`is unreachable (${causeOf(error)})`);
    } finally {
      timer.stop();
    }
  }

  /** Verifies a peer's request, passes it to `handle`, and signs the response. */
  async serve(request: Request, handle: (request: Message) => Promise<Message>): Promise<Response> {
    let body: string;
    try {
      body = await readBody(request);
    } catch (error) {
      return new Response(`Cannot read the request: ${messageOf(error)}\n`, { status: 400 });
    }
    const message = this.#open(body, "");
    if (message === "wrong secret") return new Response(PEER_REFUSAL, { status: 403 });
    if (message === "malformed") return new Response("Not a peer's request.\n", { status: 400 });
    return new Response(this.#seal(await handle(message), body));
  }

  /** @param request The request that this message responds to, or "". */
  #seal(message: Message, request: string): string {
    const payload = encodeBase64(encodeMessage(message));
    return `${VERSION} ${payload} ${this.#settings.secret?.sign(signed(payload, request)) ?? ""}`;
  }

  #open(text: string, request: string): Message | "wrong secret" | "malformed" {
    const { secret } = this.#settings;
    const [version, payload = "", signature = ""] = text.split(" ", 3);
    const bytes = version === VERSION ? decodeBase64(payload) : undefined;
    if (bytes === undefined) return "malformed";
    if (secret?.hasSigned(signed(payload, request), signature) === false) return "wrong secret";
    try {
      return decodeMessage(bytes);
    } catch (error) {
      if (error instanceof MalformedBytesError) return "malformed";
      throw error;
    }
  }
}

/** Why a request failed, without the URL that runtimes repeat. */
function causeOf(error: unknown): string {
  // Node's `fetch` says only "fetch failed", and gives the reason as the cause.
  const cause = Object(error).cause ?? error;
  const message = messageOf(cause);
  if (/ECONNREFUSED|connection ?refused/i.test(`${Object(cause).code} ${message}`)) {
    return "connection refused";
  }
  return message.replace(/^error sending request .*?: client error \(\w+\): /, "");
}

function signed(payload: string, request: string): string {
  return `${VERSION} ${payload} ${request}`;
}

/** Reads an ASCII body. Returns "" if the body is too long. */
async function readBody({ body }: Request): Promise<string> {
  if (body === null) return "";
  const reader = body.getReader();
  let text = "";
  while (text.length <= REQUEST_LENGTH_MAX) {
    const chunk = await reader.read();
    if (chunk.done) return text;
    text += decodeUtf8(chunk.value);
  }
  await reader.cancel();
  return "";
}
