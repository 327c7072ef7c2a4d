/** The backups of `kvorum serve --backup`. README.md has the design. */
import { createHash } from "node:crypto";
import { INTERNAL_CONTEXT } from "../../../api/call_context.ts";
import { snapshotMessages } from "../../../api/services/snapshot_messages.ts";
import type { Backend } from "../../../backend/backend.ts";
import { backoffMs } from "../../../base/backoff.ts";
import { reasonOf } from "../../../base/command_error.ts";
import { TIMER_MS_MAX } from "../../../base/limits.ts";
import { withoutPasswords } from "../../../base/url_password.ts";
import { PLATFORM_PRNG } from "../../../platform/prng.ts";
import { pause, waitAtMost } from "../../../platform/wait.ts";
import type { BackupSettings } from "../../flags/backup_flags.ts";
import type { Logger } from "../monitoring/log.ts";
import type { BackupMonitor } from "./backup_monitor.ts";
import type { Destination } from "./destination.ts";
import { DEFAULT_RETENTION } from "./retention.ts";

/** A member looks up to this share of the interval late, so that usually one takes the backup. */
const STAGGER_SHARE = 0.1;
/** The delays after failures. The interval caps them too. */
const RETRY = { minMs: 10_000, maxMs: 600_000 };
/** A snapshot is released if the destination takes no byte for this long, as on a hung mount. */
const STALL_MS_MAX = 600_000;
/** A member that stops waits this long for the abort of its upload. */
const STOP_MS_MAX = 2_000;

/** What a schedule backs up, and where it reports. */
export interface BackupSources {
  readonly backend: Backend;
  /** Resolves with true once clients are served, and so after root's password is set. */
  readonly opened: Promise<boolean>;
  readonly monitor: BackupMonitor;
  readonly logger: Logger;
}

/** Takes a backup whenever the destination lacks a recent one. No failure ends it. */
export class BackupSchedule implements AsyncDisposable {
  readonly #settings: BackupSettings;
  readonly #sources: BackupSources;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;
  #destination: Destination | null = null;

  constructor(settings: BackupSettings, sources: BackupSources) {
    this.#settings = settings;
    this.#sources = sources;
    this.#running = this.#run();
  }

  /** Begins to stop, without waiting. */
  stop(): void {
    this.#stop.abort();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.stop();
    await waitAtMost(this.#sources.backend.clock, STOP_MS_MAX, this.#running);
    this.#destination?.[Symbol.dispose]();
  }

  async #run(): Promise<void> {
    const { backend: { clock }, monitor } = this.#sources;
    const { intervalMs } = this.#settings;
    const { signal } = this.#stop;
    const retry = { ...RETRY, maxMs: Math.min(RETRY.maxMs, intervalMs) };
    for (let failures = 0; !signal.aborted;) {
      let waitMs: number;
      try {
        await this.#backUpIfDue();
        monitor.error = "";
        failures = 0;
        const staggerMs = PLATFORM_PRNG.next() * STAGGER_SHARE * intervalMs;
        waitMs = Math.max(0, intervalMs - monitor.ageMs) + staggerMs;
      } catch (error) {
        if (signal.aborted) return;
        this.#report(error);
        waitMs = backoffMs(retry, failures++, PLATFORM_PRNG);
      }
      await pause(clock, Math.min(waitMs, TIMER_MS_MAX), signal);
    }
  }

  async #backUpIfDue(): Promise<void> {
    const { backend: { clock, clusterId }, opened, monitor, logger } = this.#sources;
    const { destination: location, intervalMs, encrypt } = this.#settings;
    // These would slow down the start of every member without backups.
    const { addBackup } = await import("./add_backup.ts");
    const { openDestination } = await import("./open_destination.ts");
    using destination = await openDestination(location, this.#stop.signal, { leavesSpace: true });
    this.#destination = destination;
    // Also if no backup is due, so that this member's failure shows before the others are gone.
    await destination.checkWritable();
    const own = (await destination.list()).filter((file) => file.clusterId === clusterId);
    const past = own.filter(({ timeMs }) => timeMs <= clock.wallMs());
    monitor.newestMs = past.at(-1)?.timeMs ?? null;
    // A file from the future shows a wrong clock, so the others' times prove nothing either.
    const isRecent = monitor.ageMs < intervalMs && past.length === own.length;
    if (!await opened) return;
    // Safety: a cluster that has restarted empty backs up at once. That backup's name records the
    // restart, which no revision shows once the new history has passed the old one.
    if (isRecent && await this.#hasReached(past.at(-1)!.revision)) return;
    const { file, byteLength, deleted } = await addBackup(destination, this.#snapshot(), {
      retention: DEFAULT_RETENTION,
      encrypt,
      wallMs: () => clock.wallMs(),
    });
    monitor.newestMs = file.timeMs;
    logger.log("info", "server/backup", "saved backup", {
      path: destination.locationOf(file.name),
      revision: file.revision,
      bytes: byteLength,
      deleted,
    });
  }

  async #hasReached(revision: number): Promise<boolean> {
    const { backend } = this.#sources;
    const { signal } = this.#stop;
    if (backend.machine.store.revision < revision) await backend.linearize({ signal });
    return backend.machine.store.revision >= revision;
  }

  /** A snapshot with every write that was acknowledged before its first read. */
  async *#snapshot(): AsyncGenerator<Uint8Array> {
    const { backend } = this.#sources;
    const { signal } = this.#stop;
    await backend.linearize({ signal });
    const messages = snapshotMessages(backend, { ...INTERNAL_CONTEXT, signal }, {
      createSha256: () => createHash("sha256"),
    });
    const release = () => {
      this.#report(new Error(`the destination has taken no data for ${STALL_MS_MAX / 1_000} s`));
      messages.return(undefined).catch((error) => this.#report(error));
    };
    for await (const { blob } of messages) {
      signal.throwIfAborted();
      const stall = backend.clock.after(STALL_MS_MAX, release);
      try {
        yield blob;
      } finally {
        stall.stop();
      }
    }
  }

  #report(failure: unknown): void {
    const { monitor, logger } = this.#sources;
    const error = withoutPasswords(reasonOf(failure));
    monitor.error = error;
    logger.log("error", "server/backup", "backup failed and will be retried", {
      destination: withoutPasswords(this.#settings.destination),
      error,
    });
  }
}
