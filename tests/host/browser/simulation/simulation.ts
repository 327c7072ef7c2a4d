/**
 * Tabs with browser replicas, through changes of user, faulty tokens, freezes, cleared site data
 * and sign-outs. `app_tab.ts` checks every value that a tab gets, and this file checks the stored
 * copies, the writes and the recovery. `KVORUM_TRACE=1` prints a run's steps.
 *
 * Left out, because the tests in real browsers have them: passwords, full and blocked storage, a
 * worker script that does not load, and the faults of WebKit's and Firefox's IndexedDB.
 */
import { say } from "../../../../tools/say.ts";
import { Findings } from "../../../chaos/environment.ts";
import { outcomeOf, type Simulator } from "../../../sweep/simulator.ts";
import { AppTab, TOKEN_FAULTS, type Visit } from "./app_tab.ts";
import type { Scripts } from "./browser.ts";
import { bundleScripts } from "./scripts.ts";
import { type Site, USERS, withSite } from "./site.ts";

const STEP_COUNT = 30;
const TABS_MAX = 4;
/** Longer than a token lasts, plus the longest pause before a tab takes over a worker. */
const RECOVERY_SECONDS = 120;
const IS_TRACED = Deno.env.has("KVORUM_TRACE");

class TabsRun {
  readonly #visit: Visit;
  readonly #scripts: Scripts;
  readonly #tabs: AppTab[] = [];

  constructor(site: Site, scripts: Scripts) {
    const { world } = site.deployment;
    const prng = world.prng.fork("visit");
    this.#scripts = scripts;
    this.#visit = {
      site,
      prng,
      findings: new Findings(),
      hasSubject: prng.chance(0.8),
      user: "ann",
      hasExtra: true,
      tokenFault: "none",
      signOutCount: 0,
      signedIn: new Set(),
      acknowledged: [],
      hasStoppedTab: () => this.#loaded.some(({ page }) => !page.realm.isRunning),
      log: (line) => IS_TRACED && say(`${world.nowMs.toFixed(0)} ${line}`),
    };
    site.browser.indexedDb.onErase = (name, ...pages) => {
      const [eraser, writer] = pages.map((it) => this.#tabs.find(({ page }) => page.realm === it)!);
      this.#visit.log(`${eraser.name} erases ${name}, which ${writer.name} stored`);
      // Only its sign-in record shows that a copy is later. Without one, erasing it is the safe
      // choice.
      const isLater = writer.signOutCount === this.#visit.signOutCount && !writer.wasCleared &&
        !writer.overlapsSignOut;
      if (name.includes("-copy-") && eraser.mustClose && !eraser.wasStoppedInSignOut && isLater) {
        eraser.report("erased the copy of a later sign-in");
      }
    };
  }

  get #loaded(): AppTab[] {
    return this.#tabs.filter(({ page }) => !page.realm.isEnded);
  }

  async run(): Promise<Findings> {
    const { site: { deployment }, findings, log } = this.#visit;
    // The steps have their own numbers, so that two releases get the same ones.
    const plan = deployment.world.prngFor("steps");
    // A run has only some kinds of step, so that those meet more often.
    const steps = Object.entries(this.#steps()).filter((_, i) => i < 2 || plan.chance(0.6));
    this.#openTab();
    for (let i = 0; i < STEP_COUNT; i++) {
      await deployment.sleep(plan.next() * [20, 400, 3_000, 10_000][plan.between(0, 4)]);
      const [name, step] = steps[plan.between(0, steps.length)];
      const running = this.#loaded.filter(({ page }) => page.realm.isRunning);
      const tab = running[Math.floor(plan.next() * running.length)] ?? this.#openTab();
      const share = plan.next();
      log(`== ${name} (${tab.name})`);
      findings.count(name);
      step(tab, (choices) => choices[Math.floor(share * choices.length)]);
    }
    await this.#checkRecovery();
    await this.#checkWrites();
    await this.#checkLastSignOut();
    return findings;
  }

  #steps(): Record<string, (tab: AppTab, pick: <T>(choices: readonly T[]) => T) => void> {
    const visit = this.#visit;
    const { browser, network } = visit.site;
    const signIn = (user: string) => {
      visit.user = user;
      this.#openTab();
    };
    return {
      "sign in and open a tab": (_, pick) => signIn(visit.user ?? pick(USERS)),
      "resume a tab": (_, pick) =>
        pick(this.#loaded.filter(({ page }) => !page.realm.isRunning))?.show(),
      "open a tab": (_, pick) => {
        const userId = pick([...USERS, undefined, undefined]);
        this.#openTab(visit.hasSubject ? userId : undefined);
      },
      "close a tab": (tab) => tab.page.realm.end(),
      "close a replica": (tab) => tab.replica?.close().then(() => tab.page.realm.end()),
      "freeze": (tab) => tab.freeze(),
      "leave for the cache": (tab) => tab.hide(),
      "change the user": (_, pick) => visit.user = pick([...USERS, ...USERS, "eve"]),
      "change permissions": () => this.#setExtra(!visit.hasExtra),
      "renew the token": (tab) =>
        tab.replica?.renewToken?.().catch(() => visit.findings.count("failed renewals")),
      "token fault": (_, pick) => visit.tokenFault = pick(["none", ...TOKEN_FAULTS]),
      "network fault": (_, pick) =>
        network.set(pick(["up", "up", "offline", "silent", "dropping responses"] as const)),
      "cut connections": () => network.cut(),
      "clear site data": (_, pick) => {
        browser.clearSiteData(pick([true, true, false]));
        for (const tab of this.#tabs) tab.mayClose = tab.wasCleared = true;
      },
      "clear caches": () => browser.caches.clear(),
      "sign out": (tab, pick) => this.#signOut(tab, pick([true, false])),
    };
  }

  #openTab(userId?: string): AppTab {
    const loaded = this.#loaded;
    if (loaded.length === TABS_MAX) {
      const closed = loaded.find(({ hasFailed }) => hasFailed) ?? loaded[0];
      this.#visit.log(`${closed.name} is closed to make room`);
      closed.page.realm.end();
    }
    const page = this.#visit.site.browser.openPage(this.#scripts);
    const tab = new AppTab(`tab${this.#tabs.length + 1}`, page, this.#visit, userId);
    // A sign-out that a frozen tab delays may still delete this tab's sign-in record.
    tab.mayClose = this.#visit.signOutCount > 0;
    tab.mayChangeUser = tab.overlapsSignOut = loaded.some(({ runningSignOuts }) =>
      runningSignOuts > 0
    );
    this.#visit.log(`${tab.name} loads`);
    this.#tabs.push(tab);
    return tab;
  }

  #setExtra(hasExtra: boolean): void {
    this.#visit.hasExtra = hasExtra;
    // Without a subject, only its permissions identify a token's user.
    for (const tab of this.#tabs) tab.mayChangeUser ||= !this.#visit.hasSubject;
  }

  /** @param redirects Whether the page clears localStorage and unloads when it gets `closed`. */
  #signOut(caller: AppTab, redirects: boolean): void {
    const visit = this.#visit;
    visit.user = null;
    visit.signOutCount++;
    visit.signedIn.clear();
    for (const tab of this.#tabs) {
      tab.mayChangeUser = tab.mayClose = true;
      tab.mustClose = tab.replica !== null;
    }
    if (redirects) {
      caller.onClosed = () => {
        visit.site.browser.localStorage.clear();
        caller.page.realm.end();
      };
    }
    caller.signOut();
  }

  /** Ends all faults. Every tab must then serve the current user, unless it was signed out. */
  async #checkRecovery(): Promise<void> {
    const visit = this.#visit;
    const { deployment, network } = visit.site;
    await deployment.sleep(1_000);
    visit.log("== the faults end");
    Object.assign(visit, { user: "ann", tokenFault: "none" });
    network.set("up");
    for (const tab of this.#loaded) tab.show();
    const isSettled = ({ replica, hasFailed, mustClose, shown, userId }: AppTab) => {
      if (replica === null) return hasFailed;
      const { state } = replica.status;
      if (mustClose || state === "closed") return state === "closed" && shown.length === 0;
      return userId === "bob" ? state === "refused" : state === "live" && shown.join() === "ann";
    };
    // A slow token of the previous user may still arrive.
    await deployment.sleep(12_000);
    for (let i = 0; i < RECOVERY_SECONDS && !this.#loaded.every(isSettled); i++) {
      await deployment.sleep(1_000);
    }
    await Promise.all(this.#loaded.map(async (tab) => {
      const { state, reason } = tab.replica?.status ?? {};
      if (!isSettled(tab)) tab.report(`stays ${state} and shows "${tab.shown}": ${reason}`);
      else if (state === "closed" && !tab.mayClose) tab.report("closed without a sign-out");
      // A write fails if the worker moves just then.
      else if (state === "live" && !await tab.write() && !await tab.write()) {
        tab.report("cannot write");
      }
    }));
  }

  async #checkWrites(): Promise<void> {
    const { site, findings } = this.#visit;
    const missing = new Set(this.#visit.acknowledged);
    for (const { name, version } of (await site.root.range({ prefix: "team/" })).kvs) {
      if (version > 1) findings.report(`${name} was written twice`);
      missing.delete(name);
    }
    for (const name of missing) findings.report(`${name} was acknowledged and lost`);
  }

  /** Signs out, which must leave no value on the disk. */
  async #checkLastSignOut(): Promise<void> {
    const { site: { deployment }, prng, findings, log } = this.#visit;
    log("== the last sign-out");
    const caller = this.#openTab();
    await deployment.sleep(5_000);
    if (caller.shown.join() !== "ann") caller.report("did not open after the faults");
    if (prng.chance(0.5)) this.#loaded[0].replica?.close();
    await deployment.sleep(prng.next() * 5);
    this.#signOut(caller, prng.chance(0.5));
    await deployment.sleep(8_000);
    // If the page left during its sign-out, the next one completes the erasure.
    this.#openTab();
    await deployment.sleep(3_000);
    if (this.#visit.site.browser.indexedDb.contains("secret of")) {
      findings.report("a copy is still stored after the sign-out");
    }
  }
}

let scripts: Promise<Scripts> | undefined;

export const TABS: Simulator = {
  requiredEvents: [
    "writes",
    "refused",
    "closed",
    "userchange",
    "opened without a token",
    "OutcomeUnknownError",
  ],
  async run(seed) {
    const bundled = await (scripts ??= bundleScripts());
    return outcomeOf(await withSite(seed, (site) => new TabsRun(site, bundled).run()));
  },
};
