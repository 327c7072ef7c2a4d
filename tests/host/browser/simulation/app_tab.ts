/** An application in one tab. It reads and writes through a replica, and checks what it gets. */
import type { BrowserReplica } from "@kvorum/kvorum/browser";
import type { Prng } from "../../../../src/base/prng.ts";
import type { Findings } from "../../../chaos/environment.ts";
import type { Page } from "./browser.ts";
import { OPTIONS, type Site, USERS } from "./site.ts";

/** How the site's token endpoint behaves. */
export const TOKEN_FAULTS = ["none", "slow", "hung", "failing", "error page", "mixed"] as const;

/** What the tabs of one run share. */
export interface Visit {
  readonly site: Site;
  readonly prng: Prng;
  readonly findings: Findings;
  readonly hasSubject: boolean;
  /** The user of the session cookie. */
  user: string | null;
  hasExtra: boolean;
  tokenFault: typeof TOKEN_FAULTS[number];
  signOutCount: number;
  /** The users for whom any tab has received a token since the last sign-out. */
  readonly signedIn: Set<string>;
  readonly acknowledged: string[];
  /** Whether a tab is frozen or cached, and so may block a database. */
  hasStoppedTab(): boolean;
  log(line: string): void;
}

export class AppTab {
  readonly name: string;
  readonly page: Page;
  /** The number of sign-outs before this tab loaded. */
  readonly signOutCount: number;
  readonly userId: string | undefined;
  replica: BrowserReplica | null = null;
  hasFailed = false;
  /** Whether anything has happened for which the manual allows a `userchange`. */
  mayChangeUser = false;
  /** Whether the replica was open at a sign-out. */
  mustClose = false;
  /** Whether the replica may have lost its sign-in record, and so may close after Back. */
  mayClose = false;
  /** Whether the site's data was cleared since this tab loaded, and its sign-in record with it. */
  wasCleared = false;
  /**
   * Whether the page stopped running after it had begun to sign out. It continues when it resumes.
   */
  wasStoppedInSignOut = false;
  /** Whether the page loaded during an unfinished sign-out, which then applies to it too. */
  overlapsSignOut = false;
  /** The number of this page's sign-outs that have not finished. */
  runningSignOuts = 0;
  /** Called when the replica reports `closed`. */
  onClosed = (): void => {};
  readonly #visit: Visit;
  readonly #views = new Map<string, () => unknown>();
  /** The user of the newest token, and the number of its request. */
  #user: string | null = null;
  #newestRequest = 0;
  #requestCount = 0;
  #hasSignedOut = false;
  #writeCount = 0;

  constructor(name: string, page: Page, visit: Visit, userId?: string) {
    this.name = name;
    this.page = page;
    this.userId = userId;
    this.#visit = visit;
    this.signOutCount = visit.signOutCount;
    this.#run().catch((error) => this.report(error.stack));
  }

  /** The users whose keys the views show. */
  get shown(): string[] {
    return USERS.filter((user) => this.#views.get(user)?.());
  }

  report(violation: string): void {
    this.#visit.log(`${this.name} VIOLATION ${violation}`);
    this.#visit.findings.report(`${this.name} ${violation}`);
  }

  /** Enters the back/forward cache. */
  hide(): void {
    this.mayChangeUser = true;
    this.page.window.emit("pagehide", { persisted: true });
    this.page.realm.isCached = true;
    this.freeze();
  }

  freeze(): void {
    this.wasStoppedInSignOut ||= this.runningSignOuts > 0 ||
      this.replica?.status.state === "closed";
    this.page.realm.freeze();
  }

  /** Ends a freeze, or returns from the back/forward cache. */
  show(): void {
    const { realm, window } = this.page;
    if (realm.isRunning || realm.isEnded) return;
    const type = realm.isCached ? "pageshow" : "resume";
    realm.isCached = false;
    realm.resume();
    window.emit(type, { persisted: true });
  }

  signOut(): void {
    const signingOut = this.replica?.signOut() ?? this.page.kvorum.signOutBrowserReplica();
    this.runningSignOuts++;
    signingOut.catch((error) => error.name === "StorageLockedError" || this.report(error.stack))
      .then(() => this.runningSignOuts--);
    this.#hasSignedOut = this.replica !== null;
    this.#checkViews();
    if (this.replica !== null) USERS.forEach((user) => this.#read(user));
  }

  /** Puts a new key, and returns whether the write was acknowledged. */
  async write(): Promise<boolean> {
    const key = `team/${this.name}/${++this.#writeCount}`;
    if (!await this.#attempt(this.replica!.client.put(key, "", { deadlineMs: 30_000 }))) {
      return false;
    }
    this.#visit.acknowledged.push(key);
    this.#visit.findings.count("writes");
    return true;
  }

  async #run(): Promise<void> {
    const { kvorum, realm } = this.page;
    const { prng, findings, log } = this.#visit;
    let lastState = "";
    const replica = this.replica = await this.#attempt(kvorum.openBrowserReplica({
      ...OPTIONS,
      userId: this.userId,
      token: () => this.#token(),
      onStatus: ({ state, reason }) => {
        if (state !== lastState) log(`${this.name} is ${lastState = state}: ${reason}`);
        findings.count(state);
        if (state === "closed") this.onClosed();
      },
      onError: (error) => this.#isBlockedErasure(error) || this.report(`got ${error.stack}`),
    }));
    this.hasFailed = replica === null;
    if (replica === null) return log(`${this.name} did not open`);
    if (this.#user === null) {
      this.mayChangeUser = true;
      findings.count("opened without a token");
    }
    replica.client.status.addEventListener("userchange", () => {
      findings.count("userchange");
      if (!this.mayChangeUser) this.report("reports a change of user without a cause");
    });
    for (const user of USERS) {
      const store = kvorum.keyStore(replica.client, `${user}/secret`);
      this.#views.set(user, () => store.getSnapshot().value);
      store.subscribe(() => store.getSnapshot().value && this.#checkAccess(user, "a view"));
    }
    while (replica.status.state !== "closed") {
      await realm.sleep(prng.next() * 3_000);
      this.#checkViews();
      if (prng.chance(0.5)) this.write();
      else this.#read(USERS[prng.between(0, USERS.length)]);
    }
  }

  async #read(user: string): Promise<void> {
    const reading = this.replica!.client.get(`${user}/secret`, { serializable: true });
    if (await this.#attempt(reading)) this.#checkAccess(user, "a call");
  }

  /** A tab that is signed out helps with the erasure, and reports if a frozen tab blocks it. */
  #isBlockedErasure({ name, stack }: Error): boolean {
    return name === "StorageLockedError" && stack!.includes("eraseAfterSignOut") &&
      this.#visit.hasStoppedTab();
  }

  /** Returns null for a `KvorumError`, whose class belongs to the page. */
  async #attempt<T>(call: Promise<T>): Promise<T | null> {
    try {
      return await call;
    } catch (error) {
      if (typeof error.code !== "string") this.report(`got ${error.stack}`);
      this.#visit.findings.count(error.name);
      return null;
    }
  }

  #checkViews(): void {
    for (const user of this.shown) this.#checkAccess(user, "a view");
  }

  /** A tab learns of another user from its next token, and of another tab's sign-out by message. */
  #checkAccess(user: string, source: string): void {
    const { signedIn, signOutCount } = this.#visit;
    const problem = `got the keys of ${user} from ${source}`;
    if (this.#hasSignedOut) this.report(`${problem} after its own sign-out`);
    if ((this.userId ?? user) !== user) this.report(`${problem} with another userId`);
    if ((this.#user ?? user) !== user) this.report(`${problem} after another user's token`);
    if (this.signOutCount === signOutCount && !signedIn.has(user)) {
      this.report(`${problem}, although it opened after their sign-out`);
    }
  }

  async #token(): Promise<string> {
    const visit = this.#visit;
    const { site, prng, user, hasExtra, hasSubject, tokenFault } = visit;
    const { realm } = this.page;
    const request = ++this.#requestCount;
    const fault = tokenFault === "mixed"
      ? TOKEN_FAULTS[prng.between(0, TOKEN_FAULTS.length)]
      : tokenFault;
    const token = user === null ? "" : await site.tokenOf(user, { hasExtra, hasSubject });
    if (fault === "hung") await new Promise(() => {});
    await realm.sleep(prng.next() * (fault === "slow" ? 12_000 : 50));
    visit.log(`${this.name} token ${request} of ${user}, fault: ${fault}`);
    if (fault === "failing" || user === null && prng.chance(0.5)) throw new Error("No token");
    const isNewest = request > this.#newestRequest;
    if (isNewest) this.#newestRequest = request;
    if (fault === "error page") return "Bad Gateway";
    if (user === null) return token;
    visit.signedIn.add(user);
    this.mayChangeUser ||= user !== (this.#user ?? user);
    if (isNewest) this.#user = user;
    realm.after(0, () => this.#checkViews());
    return token;
  }
}
