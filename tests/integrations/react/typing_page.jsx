/** The manual's bound input, on a client that a hook owns. */
import {
  useBrowserReplica,
  useClient,
  useKey,
  useLock,
  usePresence,
  useWritableList,
} from "@kvorum/kvorum/react";
import { StrictMode, useLayoutEffect } from "react";
import { createRoot } from "react-dom/client";
import { Contact } from "./contact.jsx";
import { Shop } from "./shop.jsx";
import { Title } from "./title.jsx";

/** Longer than the test, so that only a release can end a lease. */
const LEASE = { ttlSeconds: 3_600 };
const root = createRoot(document.querySelector("main"));
/** Each value that the list has shown for the title. */
const listed = [];

function Listed({ client }) {
  const list = globalThis.list = useWritableList(client, { all: true });
  const title = list.value.find(({ name }) => name === "title")?.value;
  useLayoutEffect(() => {
    if (title !== undefined && title !== listed.at(-1)) listed.push(title);
  });
  return useKey(client, null).isLoading && "A null key must not be loading";
}

function Typing({ endpoints }) {
  const client = globalThis.client = useClient(endpoints, { deadlineMs: 60_000 }).value;
  return [<Title key="input" client={client} />, <Listed key="list" client={client} />];
}

function Example({ endpoints, name, userId, token }) {
  const options = { deadlineMs: 60_000, userId, token };
  const { value: client, error } = useClient(endpoints, options);
  globalThis.client = client;
  const Component = { Shop, Contact }[name];
  return error?.message ?? <Component client={client} />;
}

function ReplicatedShop({ endpoints }) {
  const { value } = useBrowserReplica({ worker: "/worker.js", endpoints, name: "shop" });
  return <Shop client={value?.client} />;
}

function Holder({ client, name }) {
  const people = usePresence(client, `${name}-people`, null, LEASE).value;
  return `${useLock(client, name, LEASE).value ? "held" : "waiting"} ${people.length}`;
}

function Direct({ endpoints, name }) {
  return <Holder client={useClient(endpoints).value} name={name} />;
}

function Replicated({ endpoints, name }) {
  const { value, error } = useBrowserReplica({ worker: "/worker.js", endpoints });
  return error?.code ?? <Holder client={value?.client} name={name} />;
}

/** The cluster has no authentication, so any text serves as a token. */
function SignedIn({ endpoints, userId }) {
  const options = { worker: "/worker.js", endpoints, name: "users", token: () => "text", userId };
  const { value, isLoading } = useBrowserReplica(options);
  globalThis.replica = value;
  const title = useKey(value?.client, "title");
  return value === null && !isLoading ? "no user" : title.value ?? (title.error && "closed");
}

/** Types as a user does: at the caret, with an `input` event. */
async function type(text) {
  for (const character of text) {
    document.execCommand("insertText", false, character);
    await new Promise((resolve) => setTimeout(resolve, 40));
  }
}

async function click(times) {
  for (let count = 0; count < times; count++) {
    document.querySelector("button").click();
    await new Promise((resolve) => setTimeout(resolve, 40));
  }
}

function show(name, props) {
  const Component = { Typing, Example, Direct, Replicated, ReplicatedShop, SignedIn }[name];
  root.render(<StrictMode>{Component && <Component {...props} />}</StrictMode>);
}

Object.assign(globalThis, { click, listed, show, type });
