/** The page: a sign-in form, and the signed-in user's cart from a browser replica. */
import {
  type BrowserReplica,
  openBrowserReplica,
  OutcomeUnknownError,
  type ReadReplicaStatus,
  signOutBrowserReplica,
  StorageLockedError,
} from "@kvorum/kvorum/browser";
import { listStore } from "@kvorum/kvorum/stores";
import { render, type VNode } from "preact";
import { useSyncExternalStore } from "preact/compat";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";

/** The key in localStorage of the signed-in user's name. Other tabs follow its changes. */
const USER = "cart-user";

const TEXT = { decode: (bytes: Uint8Array) => new TextDecoder().decode(bytes) };

/** Without a timeout, one hung request would delay all later ones to the same URL. */
const TIMEOUT_MS = 5_000;

/** The application server has rejected a request, with a message for the shopper. */
class RejectedError extends Error {}

/** Returns the text of a successful response. */
async function request(path: string, init?: RequestInit): Promise<string> {
  const response = await fetch(path, { ...init, signal: AbortSignal.timeout(TIMEOUT_MS) });
  const text = await response.text();
  if (response.status === 400) throw new RejectedError(text);
  if (!response.ok) throw new Error(`${path}: HTTP ${response.status}`);
  return text;
}

/**
 * Throwing means "unavailable", and the replica starts from its copy. An empty token means "signed
 * out".
 */
async function token(): Promise<string> {
  const response = await fetch("/token", { signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (response.ok) return await response.text();
  if (response.status !== 401) throw new Error(`/token: HTTP ${response.status}`);
  await forgetUser();
  return "";
}

/** Says what a failure means for the shopper. Kvorum's own messages are written for operators. */
function explain(error: unknown): string {
  if (error instanceof RejectedError) return error.message;
  if (error instanceof OutcomeUnknownError) {
    return "The connection was lost. Check your cart once you are back online.";
  }
  if (error instanceof StorageLockedError) {
    return "Your cart is still stored in this browser. Close this site's other tabs and reload.";
  }
  // deno-lint-ignore no-console -- the developer needs the cause
  console.warn(error);
  return "The shop cannot be reached. Try again in a moment.";
}

/** Returns every tab to the sign-in form and deletes the stored cart. */
function forgetUser(): Promise<void> {
  localStorage.removeItem(USER);
  dispatchEvent(new Event("storage"));
  return signOutBrowserReplica();
}

async function openCart(
  prefix: string,
  onStatus: (s: ReadReplicaStatus) => void,
): Promise<BrowserReplica> {
  return await openBrowserReplica({
    worker: "/worker.js",
    endpoints: JSON.parse(await request("/endpoints")),
    select: { prefix },
    token,
    onStatus,
  });
}

/** Runs an action and shows its failure. Resolves to whether it succeeded. */
type Attempt = (action: () => Promise<unknown>) => Promise<boolean>;

function App(): VNode {
  const [user, setUser] = useState(localStorage.getItem(USER));
  const [problem, setProblem] = useState("");
  useEffect(() => addEventListener("storage", () => setUser(localStorage.getItem(USER))), []);
  const attempt: Attempt = async (action) => {
    setProblem("");
    try {
      await action();
      return true;
    } catch (error) {
      setProblem(explain(error));
      return false;
    }
  };
  const signIn = async (name: string) => {
    await request("/sign-in", { method: "POST", body: name });
    localStorage.setItem(USER, name);
    setUser(name);
  };
  // The stored cart is deleted even if the server cannot be reached.
  const signOut = () => request("/sign-out", { method: "POST" }).finally(forgetUser);
  return (
    <>
      <header>
        <h1>{user === null ? "Shopping cart" : `Cart of ${user}`}</h1>
        {user !== null && <button type="button" onClick={() => attempt(signOut)}>Sign out</button>}
      </header>
      {user === null
        ? (
          <>
            <p class="hint">
              Sign in with any name. Your cart stays current in every tab, and opens offline.
            </p>
            <Field label="Name" action="Sign in" onSubmit={(name) => attempt(() => signIn(name))} />
          </>
        )
        : <Cart key={user} user={user} attempt={attempt} />}
      <p role="alert">{problem}</p>
    </>
  );
}

function Cart({ user, attempt }: { readonly user: string; readonly attempt: Attempt }): VNode {
  const prefix = `cart/${user}/`;
  const [cart, setCart] = useState<BrowserReplica | null>(null);
  const [status, setStatus] = useState<ReadReplicaStatus | null>(null);
  const [hasFailed, setFailed] = useState(false);
  useEffect(() => {
    const opening = openCart(prefix, setStatus);
    attempt(() => opening.then(setCart)).then((isOpen) => setFailed(!isOpen));
    // deno-lint-ignore kvorum/no-silent-catch -- `attempt` has shown a failure to open
    return () => void opening.then((replica) => replica.close(), () => {});
  }, []);
  if (hasFailed) return <button type="button" onClick={() => location.reload()}>Try again</button>;
  if (cart === null || status === null) return <p role="status">Loading your cart…</p>;
  const isLive = status.state === "live";
  return (
    <>
      <p role="status" class={isLive ? "live" : "offline"}>
        {isLive
          ? "Live"
          : `Offline. This is your cart ${
            ageText(status.ageMs)
          }; you can change it once you are back online.`}
      </p>
      <Items replica={cart} prefix={prefix} isLive={isLive} attempt={attempt} />
    </>
  );
}

function ageText(ageMs: number): string {
  if (!Number.isFinite(ageMs)) return "as last seen";
  const minutes = Math.floor(ageMs / 60_000);
  return minutes === 0 ? "from a moment ago" : `from ${minutes} min ago`;
}

interface ItemsProps {
  readonly replica: BrowserReplica;
  readonly prefix: string;
  /** Writes need a connection, so their buttons are disabled without one. */
  readonly isLive: boolean;
  readonly attempt: Attempt;
}

function Items({ replica: { client }, prefix, isLive, attempt }: ItemsProps): VNode {
  const items = useMemo(() => listStore(client, { prefix }, TEXT), [client, prefix]);
  const { value, isLoading, error } = useSyncExternalStore(items.subscribe, items.getSnapshot);
  const kvs = value.toSorted((a, b) => a.createRevision - b.createRevision);
  const add = (item: string) => attempt(() => client.put(prefix + crypto.randomUUID(), item));
  return (
    <>
      <Field label="Item" action="Add" disabled={!isLive} onSubmit={add} />
      {error && <p class="hint">{explain(error)}</p>}
      {!error && kvs.length === 0 && (
        <p class="hint">{isLoading ? "Loading your cart…" : "Your cart is empty."}</p>
      )}
      <ul>
        {kvs.map((kv) => (
          <li key={kv.name}>
            <span>{kv.value}</span>
            <button
              type="button"
              aria-label={`Remove ${kv.value}`}
              disabled={!isLive}
              onClick={() => attempt(() => client.delete(kv.key))}
            >
              Remove
            </button>
          </li>
        ))}
      </ul>
    </>
  );
}

interface FieldProps {
  readonly label: string;
  readonly action: string;
  readonly disabled?: boolean;
  /** Resolves to whether it succeeded. After a failure the text is put back. */
  readonly onSubmit: (text: string) => Promise<boolean>;
}

function Field({ label, action, disabled = false, onSubmit }: FieldProps): VNode {
  const [text, setText] = useState("");
  const input = useRef<HTMLInputElement>(null);
  /** The texts that failed while the user was typing the next one. */
  const [failed, setFailed] = useState<readonly string[]>([]);
  const send = async (sent: string) => {
    setFailed((all) => all.filter((it) => it !== sent));
    if (await onSubmit(sent)) return;
    if (input.current?.value === "") setText(sent);
    else setFailed((all) => [...all, sent]);
  };
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    setText("");
    send(text.trim());
  };
  return (
    <form onSubmit={submit}>
      <label>
        {label}
        <input
          ref={input}
          value={text}
          required
          pattern=".*\S.*"
          maxLength={100}
          onInput={({ currentTarget }) => setText(currentTarget.value)}
        />
      </label>
      <button type="submit" disabled={disabled}>{action}</button>
      {[...new Set(failed)].map((it) => (
        <button key={it} type="button" disabled={disabled} onClick={() => send(it)}>
          Retry "{it}"
        </button>
      ))}
    </form>
  );
}

render(<App />, document.querySelector("main")!);
await navigator.serviceWorker.register("/offline.js");
