/**
 * etcd's v3 discovery: each member registers in another cluster, and the first ones to do so
 * bootstrap together. It uses the JSON gateway, which etcd and Kvorum both serve.
 *
 * Ref: etcd server/etcdserver/api/v3discovery/discovery.go.
 */
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { sleep } from "../../../base/sleep.ts";
import { prefixEnd } from "../../../base/bytes.ts";
import { formatId } from "../../../base/ids.ts";
import { decodeUtf8, encodeUtf8 } from "../../../base/utf8.ts";
import { membersIn } from "../../flags/cluster_flags.ts";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import type { DiscoverySettings } from "../../flags/discovery_flags.ts";
import type { ServeOptions } from "../../flags/serve_flags.ts";
import type { Logger } from "../monitoring/log.ts";
import { httpsRequest, type TextResponse } from "../../../net/tls/https_request.ts";
import type { TlsClientOptions } from "../../../net/tls/connect_tls.ts";
import { readCertificates, readKeyPair } from "../../../net/tls/tls_files.ts";

const POLL_MS = 500;

/** The options of a member without data, with the initial members that discovery has found. */
export async function withDiscoveredMembers(
  options: ServeOptions,
  logger: Logger,
  signal: AbortSignal,
): Promise<ServeOptions> {
  const { discovery, name, memberId, advertisePeerUrls, clusterToken } = options;
  if (discovery === null || options.joinsExisting) return options;
  const registry = new Registry(discovery, signal);
  const entry = advertisePeerUrls.map((url) => `${name}=${url}`).join();
  let logged = "";
  for (;;) {
    let progress: string;
    try {
      const { size, entries } = await registry.register(formatId(memberId), entry);
      if (entries.length === size) {
        return {
          ...options,
          ...await membersIn(entries.join(), name, advertisePeerUrls, clusterToken),
        };
      }
      progress = `${entries.length} of ${size} members have registered`;
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof CommandError) throw error;
      progress = reasonOf(error);
    }
    if (progress !== logged) {
      logger.log("info", "server/discovery", "waiting for discovery", { progress });
    }
    logged = progress;
    await sleep(PLATFORM_CLOCK, POLL_MS);
  }
}

/** A key as the JSON gateway writes it. */
interface JsonKeyValue {
  readonly key: string;
  readonly value?: string;
  readonly create_revision: string;
}

/** The keys of one token in the discovery cluster. */
class Registry {
  readonly #settings: DiscoverySettings;
  readonly #signal: AbortSignal;
  readonly #tls: TlsClientOptions;
  readonly #prefix: string;
  #failures = 0;
  #token = "";

  constructor(settings: DiscoverySettings, signal: AbortSignal) {
    const { caFile, certFile, keyFile, skipsVerification } = settings;
    this.#settings = settings;
    this.#signal = signal;
    this.#prefix = `/_etcd/registry/${settings.token}`;
    this.#tls = {
      verify: skipsVerification ? "nothing" : "host",
      ...caFile !== "" && { ca: readCertificates(["discovery-cacert", caFile]) },
      ...certFile !== "" && readKeyPair(["discovery-cert", certFile], ["discovery-key", keyFile]),
    };
  }

  /**
   * Registers a member unless it is registered, and returns the earliest entries.
   *
   * @throws {CommandError} if the size is not set, or the cluster is full without this member
   */
  async register(id: string, entry: string): Promise<{ size: number; entries: string[] }> {
    const size = await this.#size();
    const key = toBase64(`${this.#prefix}/members/${id}`);
    let members = await this.#members();
    if (members.length < size && members.every((member) => member.key !== key)) {
      await this.#call("/v3/kv/put", { key, value: toBase64(entry) });
      members = await this.#members();
    }
    const first = members.slice(0, size);
    if (first.some((member) => member.key === key)) return { size, entries: first.map(valueOf) };
    throw new CommandError(
      `Discovery failed: ${size} other members have registered under this token. Use a new token, ` +
        "or add this member with kvorum member add",
    );
  }

  async #size(): Promise<number> {
    const key = `${this.#prefix}/_config/size`;
    const { kvs = [] } = await this.#call("/v3/kv/range", { key: toBase64(key) });
    const text = kvs.map(valueOf).join();
    if (/^[1-9]\d*$/.test(text)) return Number(text);
    throw new CommandError(`Discovery failed: set the key ${key} to the number of members`);
  }

  /** In the order of their registration, which every member sees alike. */
  async #members(): Promise<JsonKeyValue[]> {
    const key = encodeUtf8(`${this.#prefix}/members/`);
    const range = { key: key.toBase64(), range_end: prefixEnd(key).toBase64() };
    const { kvs = [] } = await this.#call("/v3/kv/range", range);
    return kvs.filter((kv) => valueOf(kv).includes("="))
      .sort((a, b) => Number(a.create_revision) - Number(b.create_revision));
  }

  /** After a failure the next call goes to the next endpoint, and logs in again. */
  async #call(path: string, request: object): Promise<{ kvs?: JsonKeyValue[] }> {
    const { user: name, password } = this.#settings;
    try {
      if (name !== "" && this.#token === "") {
        this.#token = (await this.#post("/v3/auth/authenticate", { name, password })).token;
      }
      return await this.#post(path, request);
    } catch (error) {
      this.#failures++;
      this.#token = "";
      throw error;
    }
  }

  async #post(path: string, request: object) {
    const { endpoints, requestTimeoutMs } = this.#settings;
    const url = new URL(path, endpoints[this.#failures % endpoints.length]);
    const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(requestTimeoutMs)]);
    const body = JSON.stringify(request);
    const headers: Record<string, string> = this.#token === ""
      ? {}
      : { authorization: this.#token };
    const { status, text } = url.protocol === "https:"
      ? await httpsRequest(url, this.#tls, signal, body, headers)
      : await readResponse(
        await fetch(url, { method: "POST", body, headers, signal, redirect: "error" }),
      );
    if (status === 200) return JSON.parse(text);
    const message = `${url.origin} responded with ${status} ${text.trim().slice(0, 200)}`;
    // An expired token (401) and an unavailable cluster are worth a retry.
    throw [400, 403, 404].includes(status)
      ? new CommandError(`Discovery failed: ${message}`)
      : new Error(message);
  }
}

async function readResponse(response: Response): Promise<TextResponse> {
  return { status: response.status, text: await response.text() };
}

function toBase64(text: string): string {
  return encodeUtf8(text).toBase64();
}

function valueOf({ value = "" }: JsonKeyValue): string {
  return decodeUtf8(Uint8Array.fromBase64(value)).trim();
}
