/** Adds a UI store to `life_page.ts`, which is also bundled with releases that have none. */
import { keyStore } from "@kvorum/kvorum/stores";
import "./life_page.ts";

Object.assign(globalThis.kvorum, { keyStore });
