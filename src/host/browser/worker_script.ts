/**
 * Keeps the worker's script in memory. A tab may have to start the worker days after it opened, when a
 * deployment has removed the script from the server.
 */
export class WorkerScript {
  #savedUrl: string | null = null;

  /** @param closed Frees the script. */
  constructor(url: string | URL, closed: AbortSignal) {
    // No deployment removes such a script, and a Content-Security-Policy may forbid fetching it.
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
    const savedUrl = this.#savedUrl = URL.createObjectURL(script);
    closed.addEventListener("abort", () => URL.revokeObjectURL(savedUrl));
  }
}
