import { signOutBrowserReplica } from "@kvorum/kvorum/browser";
import { draftItems } from "./drafts.js";

const UNREACHABLE = "The server cannot be reached. Try again in a moment.";

async function post(path, body) {
  try {
    return await fetch(path, { method: "POST", body, signal: AbortSignal.timeout(5_000) });
  } catch (cause) {
    throw new Error(UNREACHABLE, { cause });
  }
}

export async function signIn(user) {
  const response = await post("/sign-in", user);
  if (!response.ok) throw new Error(response.status === 400 ? await response.text() : UNREACHABLE);
  localStorage.setItem("user", user);
  location.reload();
}

export async function token() {
  const response = await post("/token");
  if (response.status === 401) await forgetUser();
  else if (!response.ok) throw new Error(`Cannot get a token: HTTP ${response.status}`);
  return await response.text();
}

export async function signOut(user) {
  const drafts = draftItems(user);
  if (drafts.length > 0 && !confirm("Sign out, and discard your unsaved text?")) return;
  for (const item of drafts) localStorage.removeItem(item);
  await post("/sign-out").finally(forgetUser);
}

async function forgetUser() {
  localStorage.removeItem("user");
  await signOutBrowserReplica().finally(() => location.reload());
}

// Follow a sign-in or sign-out in another tab. A page in the back/forward cache misses the event.
addEventListener("storage", ({ key }) => (key === "user" || key === null) && location.reload());
addEventListener("pageshow", ({ persisted }) => persisted && location.reload());
