import { baseUrl, SCRIPT_URL_GLOBAL } from "../../platform/base_url.ts";

/**
 * Keeps the worker's script in memory. A tab may have to start the worker days after it opened,
 * when a deployment has removed the script from the server, or the network is down.
 */
export class WorkerScript {
  /** The script's URL. It is resolved once, because a router may change the page's address. */
  readonly url: string | URL;
  #savedUrl: string | null = null;

  /** @param closed Frees the script. */
  constructor(url: string | URL, closed: AbortSignal) {
    this.url = typeof url === "string" ? new URL(url, baseUrl()) : url;
    // A `blob:` or `data:` script needs no copy, because no deployment removes it. A
    // Content-Security-Policy may also forbid fetching it.
    if (/^(blob|data):/.test(String(url))) return;
    // deno-lint-ignore kvorum/no-silent-catch -- the worker reports a script that it cannot load
    this.#save(url, closed).catch(() => {});
  }

  /** A `blob:` URL of the script, or null if it has not been downloaded. */
  get savedUrl(): string | null {
    return this.#savedUrl;
  }

  async #save(url: string | URL, closed: AbortSignal): Promise<void> {
    const response = await fetch(url, { mode: "same-origin", signal: closed });
    const script = await response.blob();
    if (!response.ok || !script.type.includes("javascript") || closed.aborted) return;
    // The prelude shares the script's first line, so stack traces keep their line numbers.
    const prelude = `globalThis.${SCRIPT_URL_GLOBAL} = ${
      JSON.stringify(response.url || this.url)
    };`;
    const saved = new Blob([prelude, script], { type: script.type });
    const savedUrl = this.#savedUrl = URL.createObjectURL(saved);
    closed.addEventListener("abort", () => URL.revokeObjectURL(savedUrl));
  }
}
