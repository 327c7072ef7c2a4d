// @ts-types="@types/react"
import { useEffect, useMemo } from "react";

/**
 * Returns a function that returns the latest render's options. The function is the same until an
 * option changes. Options that are functions do not count, because each render creates new ones.
 */
export function useLatest<T extends object>(options: T): () => T {
  const id = JSON.stringify(options, (_, value) => typeof value === "function" ? true : value);
  const latest = useMemo(() => ({ options }), [id]);
  useEffect(() => {
    latest.options = options;
  });
  return useMemo(() => () => latest.options, [latest]);
}
