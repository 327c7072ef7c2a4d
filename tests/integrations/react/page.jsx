/** Mounts the hooks, and the manual's components, on a store in memory. */
import { useConnection, useKey, useLock, usePresence } from "@kvorum/kvorum/react";
import { listStore } from "@kvorum/kvorum/stores";
import { TestCluster } from "@kvorum/kvorum/testing";
import { StrictMode } from "react";
import { createRoot, hydrateRoot } from "react-dom/client";
import { mount, unmount } from "svelte";
import { fromStore, writable } from "svelte/store";
import { computed, createApp, h, ref } from "vue";
import { Cards } from "./cards.jsx";
import SvelteCards from "./cards.svelte.js";
import { countStreams } from "./count_streams.ts";
import { useStore } from "./use_store.js";

const { client } = await TestCluster.start({ members: 1 });
const target = document.querySelector("main");

function Editor({ lockName, user }) {
  // A codec that is new in each render must not start another watch.
  const title = useKey(client, "title", { decode: (bytes) => new TextDecoder().decode(bytes) });
  const held = useLock(client, lockName, { ttlSeconds: 600 });
  const room = usePresence(client, "room", { user }, { ttlSeconds: 600 });
  const users = room.value.map(({ metadata }) => metadata.user);
  return `${useConnection(client).value} ${title.value} ${users} ${
    held.value?.token ?? "unlocked"
  }`;
}

/** Each function mounts a list of cards, and returns the function that unmounts it. */
const lists = {
  hooks() {
    const root = hydrateRoot(
      target,
      <StrictMode>
        <Cards client={client} />
        <Cards client={client} />
      </StrictMode>,
    );
    return () => root.unmount();
  },
  vue() {
    const prefix = ref("cards/");
    globalThis.setPrefix = (next) => prefix.value = next;
    const app = createApp({
      setup() {
        const cards = useStore(computed(() => listStore(client, { prefix: prefix.value })));
        return () => cards.value.value.map(({ value }) => h("p", value.title));
      },
    });
    app.mount(target);
    return () => app.unmount();
  },
  svelte() {
    const prefix = fromStore(writable("cards/"));
    globalThis.setPrefix = (next) => prefix.current = next;
    const props = {
      client,
      get prefix() {
        return prefix.current;
      },
    };
    const component = mount(SvelteCards, { target, props });
    return () => unmount(component);
  },
};

const editorRoot = createRoot(document.querySelector("aside"));
const edit = (props) =>
  editorRoot.render(<StrictMode>{props && <Editor {...props} />}</StrictMode>);
Object.assign(globalThis, { client, lists, edit, streams: countStreams(client) });
