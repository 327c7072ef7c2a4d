import { signOutBrowserReplica } from "@kvorum/kvorum/browser";

const post = (path, body) =>
  fetch(path, { method: "POST", body, signal: AbortSignal.timeout(5_000) });

export async function signIn(user) {
  const response = await post("/sign-in", user);
  if (!response.ok) throw new Error(await response.text());
  localStorage.setItem("user", user);
  location.reload();
}

export async function token() {
  const response = await post("/token");
  if (response.status === 401) await forgetUser();
  else if (!response.ok) throw new Error(`Cannot get a token: HTTP ${response.status}`);
  return await response.text();
}

export const signOut = () => post("/sign-out").finally(forgetUser);

async function forgetUser() {
  localStorage.removeItem("user");
  await signOutBrowserReplica().finally(() => location.reload());
}
