import type { Realm } from "./realm.ts";

interface Claim {
  readonly name: string;
  readonly mode: string;
  isHeld: boolean;
  grant(): void;
  onStolen(): void;
}

/** One set of Web Locks. A frozen page keeps its locks, and is granted further ones. */
export class WebLocks {
  readonly #browser: Realm;
  /** Holders and waiters, in the order of their requests. */
  #claims: Claim[] = [];

  constructor(browser: Realm) {
    this.#browser = browser;
  }

  /** The `navigator.locks` of a realm. */
  of(realm: Realm): object {
    return {
      request: (name, options, work) => this.#request(realm, name, options, work),
      query: async () => {
        await this.#browser.deliver(this, null);
        return await realm.deliver(this, { held: this.#claims.filter(({ isHeld }) => isHeld) });
      },
    };
  }

  #request(realm: Realm, name: string, options: LockOptions, work: () => unknown) {
    const { mode = "exclusive", steal, signal } = options;
    const { promise, resolve, reject } = Promise.withResolvers();
    if (signal?.aborted) return Promise.reject(signal.reason);
    const release = () => this.#update(() => this.#claims.filter((it) => it !== claim));
    const onAbort = () => {
      release();
      reject(signal!.reason);
    };
    const run = () => {
      if (signal?.aborted) return;
      signal?.removeEventListener("abort", onAbort);
      Promise.resolve(work()).finally(release).then(resolve, reject);
    };
    const claim: Claim = {
      name,
      mode,
      isHeld: false,
      grant: () => realm.post(this, run),
      onStolen: () => realm.post(this, () => reject(new DOMException("Stolen", "AbortError"))),
    };
    signal?.addEventListener("abort", onAbort);
    realm.onEnd.add(release);
    this.#update(() => {
      if (realm.isEnded) return this.#claims;
      if (!steal) return [...this.#claims, claim];
      const holders = this.#claims.filter((it) => it.name === name && it.isHeld);
      for (const holder of holders) holder.onStolen();
      return [claim, ...this.#claims.filter((it) => !holders.includes(it))];
    });
    return promise;
  }

  #update(change: () => Claim[]): void {
    this.#browser.post(this, () => {
      this.#claims = change();
      for (const line of Map.groupBy(this.#claims, ({ name }) => name).values()) {
        for (const claim of line) {
          const isShared = claim.mode === "shared" && line[0].mode === "shared";
          if (claim !== line[0] && !isShared) break;
          if (!claim.isHeld) claim.grant();
          claim.isHeld = true;
        }
      }
    });
  }
}
