/**
 * Removes the frames from an error's stack. A simulated worker does this in `onError`.
 *
 * Why: a dead letter stores its error's stack, whose length depends on the checkout's path. That
 * changes the size of the log, so a seed would give another run on another machine.
 */
export function dropStackFrames(error: unknown): void {
  if (error instanceof Error) error.stack = String(error);
}
