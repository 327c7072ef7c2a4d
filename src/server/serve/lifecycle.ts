/** Startup and shutdown steps that members and serverless instances share. */
import process from "node:process";
import type { Backend, Host } from "../../backend/backend.ts";
import { reasonOf } from "../../base/command_error.ts";
import type { FlagNote } from "../../net/tls/settings.ts";
import type { ServeOptions } from "../flags/serve_flags.ts";
import type { Logger } from "./monitoring/log.ts";
import { notifyReady } from "../runtime/service_manager.ts";
import type { ClientPorts } from "./ports/client_ports.ts";
import { pinWarning } from "../../base/level.ts";
import { PIN_TOO_LOW } from "../flags/level_flag.ts";
import { openAccessWarning } from "../../host/membership/open_access.ts";
import { withoutRepeats } from "../../host/membership/problem_reports.ts";
import { enableAuthentication, type PasswordHost } from "../../host/membership/root_password.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { ROOT_PASSWORD_VERSION_FLAG } from "../flags/root_password_flag.ts";

/** Logs warnings about the flags. */
export function logNotes(logger: Logger, notes: readonly FlagNote[]): void {
  for (const { msg, ...fields } of notes) logger.log("warn", "server/flags", msg, fields);
}

/** Aborts with `signal`, or at the end of standard input if `--exit-with-stdin` is set. */
export function shutdownSignal(options: ServeOptions, signal: AbortSignal): AbortSignal {
  if (!options.exitsWithStdin) return signal;
  const ended = new AbortController();
  const onEnd = () => ended.abort();
  // The content of standard input is discarded.
  process.stdin.once("end", onEnd).once("error", onEnd).resume();
  return AbortSignal.any([signal, ended.signal]);
}

/** Resolves when the server should stop: on the signal, or with the backend's own failure. */
export async function untilShutdown(
  backend: { readonly closed: Promise<Error | undefined> },
  signal: AbortSignal,
): Promise<Error | undefined> {
  const stop = Promise.withResolvers<undefined>();
  const onStop = () => stop.resolve(undefined);
  if (signal.aborted) onStop();
  signal.addEventListener("abort", onStop, { once: true });
  return await Promise.race([stop.promise, backend.closed]);
}

/**
 * Enables authentication if `--auth-root-password-file` is given. Returns false if the backend
 * stopped, or `signal` aborted, first.
 */
export async function applyPasswordFlag(
  backend: PasswordHost,
  options: ServeOptions,
  logger: Logger,
  signal: AbortSignal,
): Promise<boolean> {
  if (options.rootPassword === null) return true;
  const setting = {
    password: options.rootPassword,
    version: options.rootPasswordVersion,
    versionSetting: `--${ROOT_PASSWORD_VERSION_FLAG.name}`,
    firstValueReplaces: options.backend === null,
  };
  const log = (error: string) => logger.log("warn", "server/auth", "root password", { error });
  return await enableAuthentication(backend, setting, withoutRepeats(PLATFORM_CLOCK, log), signal);
}

/**
 * Waits until the backend is ready, runs `prepare`, then opens the client ports. Returns false if
 * the backend stopped first.
 */
export async function openWhenReady(
  clients: ClientPorts,
  backend: Pick<Host, "ready"> & Pick<Backend, "machine">,
  options: ServeOptions,
  logger: Logger,
  prepare: () => void | Promise<void>,
): Promise<boolean> {
  if (!await backend.ready) return false;
  const error = pinWarning("--feature-level", options.featureLevel, backend.machine.level);
  if (error !== null) logger.log("warn", "server/flags", PIN_TOO_LOW, { error });
  await prepare();
  if (!options.clientTls?.files.requiresClientCert) {
    clients.watchOutsideClients((address) => {
      if (backend.machine.auth.isEnabled) return;
      clients.watchOutsideClients(null);
      logger.log("warn", "server/auth", "open access", {
        error: openAccessWarning(address, "Set --auth-root-password-file"),
      });
    });
  }
  clients.open();
  for (const address of options.clientPort.listenUrls) {
    logger.log("info", "server/serve", "ready to serve client requests", { address });
    const isSecure = address.startsWith("https:");
    const msg = isSecure ? "serving client traffic securely" : "serving client traffic insecurely";
    logger.log("info", "server/serve", msg, { address });
  }
  return true;
}

/** Notifies systemd of readiness. A failure is logged and does not stop the server. */
export async function notifyServiceManager(
  notifySocket: string,
  logger: Logger,
): Promise<void> {
  try {
    await notifyReady(notifySocket);
  } catch (error) {
    const fields = { socket: notifySocket, error: reasonOf(error) };
    logger.log(
      "error",
      "server/serve",
      "cannot notify the service manager of readiness",
      fields,
    );
  }
}
