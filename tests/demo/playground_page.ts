/** The test page. Tests call the functions of its global `run` object. */
import type { Moment } from "../../src/dashboard/picture/moment.ts";
import { Playground } from "../../demo/playground/playground.ts";
import { Rivals, type RivalView } from "../../demo/playground/rivals.ts";
import { Traffic, type TrafficView } from "../../demo/playground/traffic.ts";

/** A call may have to wait for several elections on a busy machine. */
const CALL_OPTIONS = { deadlineMs: 60_000 };

let playground: Playground;
let rivals: Rivals;
let rivalViews: readonly RivalView[];
let traffic: Traffic;
let trafficView: TrafficView;
let moment: Moment;
/** "MEMBER STATE" and "MEMBER ROLE" of each moment. A poll could miss those that do not last. */
const reported = new Set<string>();
/** The kinds of messages that were sent, each also as "KIND to MEMBER". */
const sent = new Set<string>();
const notes: string[] = [];

Object.assign(globalThis, {
  run: {
    async open(): Promise<void> {
      playground = await Playground.open({
        listener: {
          onMoment: (next) => {
            moment = next;
            for (const { name, state, role } of next.replicas) {
              reported.add(`${name} ${state}`).add(`${name} ${role}`);
            }
          },
          onFlights: (flights) => {
            for (const { kind, to } of flights) sent.add(kind).add(`${kind} to ${to}`);
          },
          onNote: ({ text }) => notes.push(text),
        },
        delayMs: 5,
        heartbeatIntervalMs: 100,
        electionTimeoutMs: 1_000,
      });
    },
    moment: () => moment,
    reported: () => [...reported],
    forgetReported: () => reported.clear(),
    hasSent: (message: string) => sent.has(message),
    notes: () => notes,
    async put(name: string, key: string, value: string): Promise<void> {
      await playground.client(name).put(key, value, CALL_OPTIONS);
    },
    async get(name: string, key: string): Promise<string | undefined> {
      return (await playground.client(name).get(key, CALL_OPTIONS))?.text();
    },
    kill: (name: string) => playground.kill(name),
    start: (name: string) => playground.start(name),
    pause: (name: string, durationMs: number) => playground.pause(name, durationMs),
    cut: (a: string, b: string) => playground.cut(a, b),
    split: (group: string[]) => playground.split(group),
    healAll: () => playground.healAll(),
    lead: (name: string) => playground.lead(name),
    reset: () => playground.reset(),
    compete(): void {
      const onChange = (views: readonly RivalView[]) => rivalViews = views;
      rivals = new Rivals({ playground, onChange, holdMs: 200, ttlSeconds: 1 });
    },
    rivals: () => rivalViews,
    endRivalry: () => rivals[Symbol.asyncDispose](),
    load(writesPerSecond: number): void {
      const onReport = (view: TrafficView) => trafficView = view;
      traffic = new Traffic({ playground, writesPerSecond, onReport });
    },
    traffic: () => trafficView,
    endTraffic: () => traffic[Symbol.dispose](),
  },
});
