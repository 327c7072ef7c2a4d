/** Stops a sign-out between two of its steps, and reports what the next page finds. */
import { databaseNames, openDatabase } from "../../../src/host/browser/databases.ts";
import { eraseCopies, markCopies, resumeErasure } from "../../../src/host/browser/erasure.ts";
import { NO_EVIDENCE } from "../../../src/host/browser/identity.ts";
import { databaseOf } from "../../../src/host/browser/names.ts";
import { recordSignIn, rememberOwner } from "../../../src/host/browser/recent_owners.ts";
import { isStillSignedIn, untilSignOutIsDurable } from "../../../src/host/browser/sign_out.ts";
import { writeSignOutNote } from "../../../src/host/browser/sign_out_note.ts";
import { identify } from "../../../src/host/browser/tab_user.ts";
import { scopeOf, tokenOwner } from "../../../src/host/read_replica/copy_owner.ts";

// No timeout expires, however slow the machine's storage is.
globalThis.setTimeout = () => 0;
AbortSignal.timeout = () => new AbortController().signal;

const OFFLINE = {
  endpoints: [location.origin],
  token: () => Promise.reject(new Error("offline")),
  onError() {},
};
const OWNER = tokenOwner(scopeOf(OFFLINE), "ann");

/** Stores what an open replica does, and returns its sign-in record. */
async function signIn(name: string): Promise<string> {
  (await openDatabase(databaseOf(name, OWNER))).close();
  await rememberOwner(name, { owner: OWNER, user: "ann" }, () => false);
  return await recordSignIn(name);
}

async function copyAtNextOpen(name: string): Promise<string> {
  await resumeErasure(name);
  return (await databaseNames()).includes(databaseOf(name, OWNER)) ? "kept" : "erased";
}

/** Runs `work` while a method of IndexedDB fails for the databases that match. */
async function whileFailing<T>(method: string, pattern: RegExp, work: () => Promise<T>) {
  indexedDB[method] = (name, ...rest) => {
    if (pattern.test(name)) throw new DOMException("The disk is full", "QuotaExceededError");
    return IDBFactory.prototype[method].call(indexedDB, name, ...rest);
  };
  return await work().finally(() => delete indexedDB[method]);
}

globalThis.run = {
  async clearNoteInListener(name: string) {
    await signIn(name);
    writeSignOutNote(name);
    await untilSignOutIsDurable(name, databaseOf(name, OWNER));
    localStorage.clear();
    return await copyAtNextOpen(name);
  },

  async resumes(name: string) {
    const record = await signIn(name);
    const before = await isStillSignedIn(name, record);
    writeSignOutNote(name);
    return { before, after: await isStillSignedIn(name, record) };
  },

  async opensLastCopy(name: string, trace: "note" | "marker") {
    const tokens = { request: OFFLINE.token, evidence: () => NO_EVIDENCE };
    const opens = async () =>
      (await identify({ ...OFFLINE, name }, tokens, new AbortController().signal)).owner === OWNER;
    await signIn(name);
    const before = await opens();
    writeSignOutNote(name);
    if (trace === "marker") await markCopies(name);
    const opensUnerased = () => whileFailing("open", /-copy-/, opens);
    return { before, after: await whileFailing("deleteDatabase", /./, opensUnerased) };
  },

  async leaveWithoutMarker(name: string) {
    await signIn(name);
    writeSignOutNote(name);
    await whileFailing("open", / to erase$/, () => markCopies(name));
    return await copyAtNextOpen(name);
  },

  async signInAfterErasure(name: string) {
    await signIn(name);
    writeSignOutNote(name);
    await whileFailing("open", / to erase$/, () => eraseCopies(name));
    await signIn(name);
    return await copyAtNextOpen(name);
  },
};
