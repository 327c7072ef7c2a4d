/**
 * What the dashboard's pages share: hooks for queries and actions (here), routing, number formats,
 * and small components such as `Dialog`.
 */
import { type Context, createContext, type RefObject } from "preact";
import { useContext, useEffect, useRef, useState } from "preact/hooks";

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

/** Like {@linkcode useQuery}, and runs the query again at an interval while the tab is visible. */
export function usePolledQuery<T>(
  query: () => Promise<T>,
  inputs: readonly unknown[],
  intervalMs: number,
): Query<T> {
  const running = useRef(0);
  const result = useQuery(() => {
    running.current++;
    return query().finally(() => running.current--);
  }, inputs);
  useEffect(() => {
    const poll = () => document.hidden || running.current > 0 || result.refresh();
    const timer = setInterval(poll, intervalMs);
    return () => clearInterval(timer);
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
