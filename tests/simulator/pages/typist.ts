// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
/** A user who keeps typing into a key of their own, for longer than a write's deadline. */
import { OutcomeUnknownError } from "../../../src/client/mod.ts";
import { keyStore, writableKeyStore } from "../../../src/integrations/stores/mod.ts";

const KEYSTROKES = 20;
const PAUSE_MS = 700;
/** A function runs for the view and for its transaction, and again after the edits before it. */
const RUNS_MAX = 4;

/** Types, and checks the form. After a delay, the client may already know of an outage. */
export async function typeThroughFaults({ user, client, findings }, delayMs) {
  const key = `p/text of ${user}`;
  const store = writableKeyStore(client, key);
  const unsubscribe = store.subscribe(() => {});
  const report = (text) => findings.report(`${key}: ${text}`);
  const hasLoadError = () => keyStore(client, key).getSnapshot().error !== null;
  const results = [];
  let [isTyping, hasLoss] = [true, false];
  const sleep = (ms) => new Promise((resolve) => client.clock.after(ms, resolve));
  await sleep(delayMs);
  for (let number = 0; number < KEYSTROKES; number++) {
    const runsByInput = new Map();
    const saving = store.update((numbers) => {
      const runs = (runsByInput.get(`${numbers}`) ?? 0) + 1;
      runsByInput.set(`${numbers}`, runs);
      if (runs === RUNS_MAX + 1) report("a function keeps running on the same value");
      if (numbers?.includes(number)) report("a function runs on its own result");
      return [...numbers ?? [], number];
    });
    results.push(saving.then((isStored) => {
      if (isStored) return;
      hasLoss = true;
      if (store.getSnapshot().error instanceof OutcomeUnknownError) return;
      if (isTyping && !hasLoadError()) {
        report(`an unsent edit is dropped while its user types: ${store.getSnapshot().error}`);
      }
    }));
    const { error } = store.getSnapshot();
    if (hasLoss && error === null) report("a keystroke hides a lost edit");
    if (error !== null) findings.count(hasLoss ? "typing after a loss" : "typing past a deadline");
    await sleep(PAUSE_MS);
  }
  isTyping = false;
  await Promise.all(results);
  unsubscribe();
}
