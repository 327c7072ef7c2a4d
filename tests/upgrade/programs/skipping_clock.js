/** Preloaded into a server: each byte in the file `?file=` skips 30 s of monotonic time. */
import { readFileSync } from "node:fs";

const SKIP_MS = 30_000;
const POLL_MS = 50;

const path = new URL(import.meta.url).searchParams.get("file");
const now = performance.now.bind(performance);
let skipCount = 0;

performance.now = () => now() + skipCount * SKIP_MS;
Deno.unrefTimer(setInterval(() => skipCount = readFileSync(path).length, POLL_MS));
