/** Shows the key `greeting` from a browser replica of the member that served this page. */
import { type BrowserReplicaOptions, Live, openBrowserReplica } from "@kvorum/kvorum/browser";

const element = (id: string): HTMLElement => document.getElementById(id)!;

const options: BrowserReplicaOptions = {
  worker: "/worker.js",
  endpoints: [location.origin],
  select: "greeting",
  onStatus: ({ state }) => element("state").textContent = state,
};
// An application gives its pages scoped tokens instead of a password: see demo/board/README.md.
const auth = await fetch("/v3/auth/status", { method: "POST", body: "{}" });
const isOpen = auth.ok && !(await auth.json()).enabled;
const login = isOpen ? {} : { user: "root", password: prompt("The root password") ?? "" };
const replica = await openBrowserReplica({ ...options, ...login });
element("state").textContent = replica.status.state;

const greeting = await Live.follow(
  replica.client,
  "greeting",
  (keys) => keys.get("greeting")?.text(),
);
const show = (): void =>
  void (element("greeting").textContent = greeting.value ?? "No greeting yet");
greeting.subscribe(show);
show();

element("form").addEventListener("submit", async (event) => {
  event.preventDefault();
  element("error").textContent = "";
  try {
    await replica.client.put("greeting", (element("text") as HTMLInputElement).value);
  } catch (error) {
    element("error").textContent = String(error);
  }
});
