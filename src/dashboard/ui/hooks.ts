/**
 * What the dashboard's pages share: hooks for queries and actions (here), routing, number formats,
 * and small components such as `Dialog`.
 */
import { type Context, createContext, type RefObject } from "preact";
import { useContext, useEffect, useMemo, useRef, useState } from "preact/hooks";

/** Removes the page's message about its last success, which a later action has outdated. */
export const DismissNews: Context<() => void> = createContext(() => {});

/** The state of an action that the user starts and that may fail. */
export interface Attempt {
  readonly isBusy: boolean;
  /** Why the last action failed, or an empty string. */
  readonly problem: string;
  /**
   * Runs an action, with `isBusy` set meanwhile.
   * @returns whether it succeeded
   */
  readonly attempt: (task: () => void | Promise<void>) => Promise<boolean>;
}

/** Tracks an asynchronous action of a component. */
export function useAttempt(): Attempt {
  const [isBusy, setBusy] = useState(false);
  const [problem, setProblem] = useState("");
  const dismissNews = useContext(DismissNews);
  const attempt = async (task: () => void | Promise<void>) => {
    setBusy(true);
    setProblem("");
    try {
      await task();
      return true;
    } catch (error) {
      setProblem(reasonOf(error));
      dismissNews();
      return false;
    } finally {
      setBusy(false);
    }
  };
  return { isBusy, problem, attempt };
}

/** The latest result of a query. */
export interface Query<T> {
  readonly data: T | null;
  readonly problem: string;
  /** Runs the query again. */
  readonly refresh: () => Promise<void>;
}

/** Runs a query on mount and whenever `inputs` change. A slow result never replaces a newer one. */
export function useQuery<T>(query: () => Promise<T>, inputs: readonly unknown[]): Query<T> {
  const [data, setData] = useState<T | null>(null);
  const [problem, setProblem] = useState("");
  const runs = useRef(0);
  const refresh = async () => {
    const run = ++runs.current;
    const [result] = await Promise.allSettled([query()]);
    if (run !== runs.current) return;
    if (result.status === "fulfilled") setData(result.value);
    setProblem(result.status === "fulfilled" ? "" : reasonOf(result.reason));
  };
  useEffect(() => void refresh(), inputs);
  return { data, problem, refresh };
}

/** After a slow query, polling rests for this multiple of its duration, to spare the store. */
const REST_FACTOR = 4;
const REST_MS_MAX = 15_000;

/**
 * Like {@linkcode useQuery}, and runs the query again at an interval while the tab is visible.
 * @param query Its signal aborts when `inputs` change, and on unmount.
 */
export function usePolledQuery<T>(
  query: (signal: AbortSignal) => Promise<T>,
  inputs: readonly unknown[],
  intervalMs: number,
): Query<T> {
  const polling = useMemo(() => ({ stop: new AbortController(), running: 0, dueMs: 0 }), inputs);
  const result = useQuery(async () => {
    const startMs = performance.now();
    polling.running++;
    const data = await query(polling.stop.signal).finally(() => polling.running--);
    const endMs = performance.now();
    polling.dueMs = endMs + Math.min(REST_MS_MAX, REST_FACTOR * (endMs - startMs));
    return data;
  }, inputs);
  useEffect(() => {
    const isDue = () =>
      !document.hidden && polling.running === 0 && performance.now() >= polling.dueMs;
    const timer = setInterval(() => isDue() && result.refresh(), intervalMs);
    return () => {
      clearInterval(timer);
      polling.stop.abort();
    };
  }, inputs);
  return result;
}

/** Lets a component change the data that its page shows. */
export interface ChangeProps {
  readonly isBusy: boolean;
  /** Runs a change and reloads the page's data. Resolves with whether the change succeeded. */
  readonly onChange: (task: () => Promise<void>) => Promise<boolean>;
}

/**
 * Like {@linkcode useQuery}, for data that the user changes. `problem` also reports failed changes.
 */
export function useEditableQuery<T>(
  query: () => Promise<T>,
  inputs: readonly unknown[],
): Query<T> & { readonly changes: ChangeProps } {
  const { data, problem, refresh } = useQuery(query, inputs);
  const { isBusy, problem: failure, attempt } = useAttempt();
  const onChange = (task: () => Promise<void>) => attempt(task).finally(refresh);
  return { data, problem: failure || problem, refresh, changes: { isBusy, onChange } };
}

/** A ref whose element takes the focus on mount, and whenever `inputs` change. */
export function useFocus<T extends HTMLElement>(
  inputs: readonly unknown[] = [],
): RefObject<T | null> {
  const ref = useRef<T>(null);
  useEffect(() => ref.current?.focus(), inputs);
  return ref;
}

/** An error's message as a sentence, without the server's prefix. */
export function reasonOf(error: unknown): string {
  const text = (error as Error).message.replace(/^(etcdserver|auth|kvorum): /, "");
  return text.charAt(0).toUpperCase() + text.slice(1);
}
