/** Dials a host that has several addresses. */
import type { Clock, Stoppable } from "../../base/clock.ts";
import { closeQuietly, type Socket } from "./socket.ts";

/** The head start of each address over the next. Ref: RFC 8305 §5. */
const ATTEMPT_DELAY_MS = 250;
/** Failures that say nothing about the server, such as `::1` on a machine without IPv6. */
const UNUSABLE: readonly string[] = ["EADDRNOTAVAIL", "EAFNOSUPPORT", "ENETUNREACH"];

/**
 * One error for a failed dial, with the message of every address. Its code is `ECONNREFUSED` only
 * if every usable address refused, because peers take that as evidence that the process is gone.
 */
export function dialError<T>(error: T): T | Error {
  if (!(error instanceof AggregateError)) return error;
  const errors: (Error & { code?: string })[] = error.errors;
  if (errors.length === 1) return errors[0];
  const usable = errors.filter(({ code = "" }) => !UNUSABLE.includes(code));
  const { code } = usable.find(({ code }) => code !== "ECONNREFUSED") ?? usable[0] ?? errors[0];
  const message = [...new Set(errors.map(({ message }) => message))].join("; ");
  return Object.assign(new Error(message, { cause: error }), { code });
}

/** Returns the first connection to any of the addresses, and abandons the other attempts. */
export async function dialAddresses(
  addresses: readonly string[],
  connect: (address: string, signal: AbortSignal) => Promise<Socket>,
  clock: Clock,
  signal?: AbortSignal,
): Promise<Socket> {
  signal?.throwIfAborted();
  const { promise, resolve, reject } = Promise.withResolvers<Socket>();
  const attempts = new Set<AbortController>();
  const waiting = [...addresses];
  const errors: unknown[] = [];
  let timer: Stoppable | undefined;
  let isOver = false;
  const finish = () => {
    isOver = true;
    timer?.stop();
    for (const attempt of attempts) attempt.abort();
  };
  const dialNext = async () => {
    timer?.stop();
    const address = waiting.shift()!;
    if (waiting.length > 0) timer = clock.after(ATTEMPT_DELAY_MS, dialNext);
    const attempt = new AbortController();
    attempts.add(attempt);
    try {
      const socket = await connect(address, attempt.signal).finally(() => attempts.delete(attempt));
      if (isOver) return closeQuietly(socket);
      finish();
      resolve(socket);
    } catch (error) {
      if (isOver) return;
      errors.push(error);
      if (waiting.length > 0) dialNext();
      else if (errors.length === addresses.length) reject(dialError(new AggregateError(errors)));
    }
  };
  const abort = () => {
    finish();
    reject(signal!.reason);
  };
  signal?.addEventListener("abort", abort, { once: true });
  dialNext();
  return await promise.finally(() => signal?.removeEventListener("abort", abort));
}
