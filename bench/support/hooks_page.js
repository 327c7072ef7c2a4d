/** The page of `bench/hooks.ts`. Each scene exists with Kvorum's hooks, and with React's state. */
import { connect } from "@kvorum/kvorum";
import { useKey, useWritableKey } from "@kvorum/kvorum/react";
import { createElement, useEffect, useState } from "react";
import { flushSync } from "react-dom";
import { createRoot } from "react-dom/client";

const KEY_COUNT = 300;
const KEYSTROKE_COUNT = 20;
const NAMES = Array.from({ length: KEY_COUNT }, (_, at) => `people/${at}`);
const personOf = (name) => ({
  name,
  tags: ["a", "b"],
  address: { city: "" },
  note: "n".repeat(90),
});
const DOCUMENT = { title: "", people: NAMES.map(personOf) };

let client;

/** Calls `done` once it has been rendered with a value. */
function Shown({ text, done }) {
  useEffect(() => void (text !== undefined && done()), [text, done]);
  return createElement("p", null, text);
}

function HookedPerson({ name, done }) {
  return createElement(Shown, { text: useKey(client, name).value?.name, done });
}

function HookedPeople({ done }) {
  return NAMES.map((name) => createElement(HookedPerson, { key: name, name, done }));
}

function PlainPeople({ done }) {
  const [people, setPeople] = useState([]);
  useEffect(() => {
    client.range({ prefix: "people/" }).then(({ kvs }) => setPeople(kvs.map((kv) => kv.json())));
  }, []);
  return people.map(({ name }) => createElement(Shown, { key: name, text: name, done }));
}

function HookedEditor({ editor, done }) {
  const { value, update } = useWritableKey(client, "document");
  editor.update = update;
  return createElement(Shown, { text: value?.title, done });
}

function PlainEditor({ editor, done }) {
  const [value, setValue] = useState(DOCUMENT);
  editor.update = (change) => {
    const next = change(value);
    setValue(next);
    return client.put("document", JSON.stringify(next));
  };
  return createElement(Shown, { text: value.title, done });
}

/** Renders a component until it has shown `count` values, and returns its root. */
async function render(component, count, props = {}) {
  const root = createRoot(document.createElement("div"));
  await new Promise((resolve) => {
    const done = () => --count === 0 && resolve();
    root.render(createElement(component, { ...props, done }));
  });
  return root;
}

async function fill(url) {
  client = connect(url);
  await Promise.all(NAMES.map((name) => client.put(name, JSON.stringify(personOf(name)))));
  await client.put("document", JSON.stringify(DOCUMENT));
}

async function keys(isHooked) {
  (await render(isHooked ? HookedPeople : PlainPeople, KEY_COUNT)).unmount();
}

async function typing(isHooked) {
  const editor = {};
  const root = await render(isHooked ? HookedEditor : PlainEditor, 1, { editor });
  const type = (before) => ({ ...before, title: `${before.title}x` });
  for (let at = 0; at < KEYSTROKE_COUNT; at++) {
    if (!await flushSync(() => editor.update(type))) throw new Error("A keystroke was refused");
  }
  root.unmount();
}

Object.assign(globalThis, { fill, keys, typing });
