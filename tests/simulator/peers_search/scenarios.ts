/** The worlds that the search explores. */
import type { Budget, Machine } from "./world.ts";

export interface Scenario {
  readonly machines: readonly Machine[];
  /** The bounds of the test. */
  readonly small: Partial<Budget>;
  /** The bounds of `run.ts`. */
  readonly large: Partial<Budget>;
}

const urlOf = (host: string) => `http://${host}:80`;

/** Machines named a, b, c and so on, one at each of the one-letter `hosts`. */
function machines(hosts: string, options: Partial<Machine> = {}, mark = ""): Machine[] {
  return [...hosts].map((host, i) => ({
    label: "abcd"[i] + mark,
    name: "abcd"[i],
    address: urlOf(host),
    list: [...hosts.slice(0, 3)].map(urlOf).sort(),
    deployment: "production",
    token: "production",
    isRunning: false,
    isPinned: false,
    ...options,
  }));
}

const RUNNING = { isRunning: true };
const PINNED = { isPinned: true };
const STAGING = { deployment: "staging", token: "staging" };
const ALONE = { list: [urlOf("a")] };

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "a first start": {
    machines: machines("abc"),
    small: { lostDisks: 1, joins: 1 },
    large: { lostDisks: 1, crashes: 1, joins: 2 },
  },
  "lost disks": {
    machines: machines("abc", RUNNING),
    small: { lostDisks: 3, joins: 1 },
    large: { lostDisks: 3, crashes: 1, joins: 2 },
  },
  "old disk images": {
    machines: machines("abc", RUNNING),
    small: { rollbacks: 2, joins: 2 },
    large: { rollbacks: 2, lostDisks: 1, joins: 2 },
  },
  "a restore": {
    machines: machines("abc"),
    small: { restores: 1, crashes: 1 },
    large: { restores: 1, crashes: 2, joins: 1 },
  },
  "an unlisted member": {
    machines: [...machines("abc", RUNNING), machines("abcd")[3]],
    small: { lostDisks: 1, joins: 1 },
    large: { lostDisks: 1, crashes: 1, joins: 2 },
  },
  "a list of one": {
    machines: [...machines("a", RUNNING), machines("ab", ALONE)[1]],
    small: { lostDisks: 2, crashes: 1, joins: 2 },
    large: { lostDisks: 3, crashes: 2, joins: 3 },
  },
  "new copies beside the old": {
    machines: [...machines("abc", RUNNING), ...machines("abc", {}, "'")],
    small: {},
    large: { joins: 1 },
  },
  "pinned copies": {
    machines: [...machines("abc", { ...RUNNING, ...PINNED }), ...machines("abc", PINNED, "'")],
    small: {},
    large: { joins: 1 },
  },
  "another token at a listed address": {
    machines: [...machines("abc", RUNNING), ...machines("dec", STAGING, "*")],
    small: { joins: 1 },
    large: { lostDisks: 1, joins: 1 },
  },
  "two running clusters": {
    machines: [...machines("abc", RUNNING), ...machines("dec", { ...RUNNING, ...STAGING }, "*")],
    small: { lostDisks: 2, joins: 1 },
    large: { lostDisks: 2, crashes: 1, joins: 2 },
  },
  "two pinned clusters with one token": {
    machines: [
      ...machines("abc", { ...RUNNING, ...PINNED }),
      ...machines("dec", { ...RUNNING, ...PINNED, deployment: "staging" }, "*"),
    ],
    small: { lostDisks: 1, joins: 1 },
    large: { lostDisks: 1, crashes: 1, joins: 2 },
  },
};
