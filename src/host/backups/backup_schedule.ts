/** Decides when a host looks at its destination. README.md has the design. */
import type { ListedBackup } from "../../backend/backups.ts";
import { type Backoff, backoffMs } from "../../base/backoff.ts";
import { reasonOf } from "../../base/command_error.ts";
import { NO_MEMBER } from "../../base/ids.ts";
import { withoutPasswords } from "../../base/url_password.ts";
import { KvorumError } from "../../client/errors.ts";
import { PLATFORM_PRNG } from "../../platform/prng.ts";
import { pause, waitAtMost } from "../../platform/wait.ts";
import { BackupAttempts, type BackupSettings, type Need } from "./backup_attempts.ts";
import type { BackupFile } from "./backup_file.ts";
import { BackupMonitor } from "./backup_monitor.ts";
import { listedBackup } from "./lineages.ts";
import type { BackupHost, HostBackups } from "./plan.ts";

/** A host looks up to this share of the interval late, so that usually one takes the backup. */
const STAGGER_SHARE = 0.1;
/**
 * A call takes a backup this share of the interval early. Otherwise an hourly trigger would find
 * the last backup a moment too young, and back up every second hour.
 */
const EARLY_SHARE = 0.1;
/** Between backups, the destination is listed this often, so that its loss shows soon. */
const CHECK_MS = 120_000;
/** The delays after failures. The interval caps them too. */
const RETRY: Backoff = { minMs: 10_000, maxMs: 600_000 };
/** A host that closes waits this long for a backup. Supervisors usually kill it after 30 s. */
const FINISH_MS_MAX = 20_000;
/** A host that stops waits this long for the abort of its upload. */
const STOP_MS_MAX = 2_000;

/** Takes a backup whenever the destination lacks a recent one. No failure ends it. */
export class BackupSchedule implements HostBackups {
  readonly monitor: BackupMonitor;
  readonly #settings: BackupSettings;
  readonly #host: BackupHost;
  readonly #stop = new AbortController();
  readonly #attempts: BackupAttempts;
  /** The attempt in progress. Invariant: there is at most one. */
  #attempt: Promise<BackupFile | null> | null = null;
  /** The call of `backUpIfDue` in progress, which further callers share. */
  #call: Promise<ListedBackup | null> | null = null;
  /** The wall time of the last attempt that succeeded. A frozen host's other clock may stop. */
  #checkedMs = -Infinity;
  #hasStarted = false;
  /**
   * The revision of the backup that the start has taken, until a later one follows. A short program
   * writes after it, so it does not spare a call or `finish` a backup of those writes.
   */
  #startRevision: number | null = null;

  constructor(settings: BackupSettings, host: BackupHost) {
    this.#settings = settings;
    this.#host = host;
    const monitor = this.monitor = new BackupMonitor(host.backend, settings.intervalMs);
    const { signal } = this.#stop;
    const report = (failure: unknown) => this.#report(failure);
    this.#attempts = new BackupAttempts(settings, host, { monitor, signal, report });
  }

  start(opened: Promise<boolean>): void {
    this.#hasStarted = true;
    this.#run(opened).catch((error) => this.#report(error));
  }

  backUpIfDue(): Promise<ListedBackup | null> {
    return this.#call ??= this.#backUpForCall().finally(() => this.#call = null);
  }

  async finish(): Promise<void> {
    const { backend } = this.#host;
    // Without a leader or a database, no backup can succeed.
    if (!this.#hasStarted || this.#stop.signal.aborted || backend.leader === NO_MEMBER) return;
    const ended = this.backUpIfDue().catch(isReported).then(() => true);
    if (await waitAtMost(backend.clock, FINISH_MS_MAX, ended)) return;
    this.#report(
      `the host closed after waiting ${FINISH_MS_MAX / 1_000} s for this backup; a program can ` +
        "await backUpIfDue() before close()",
    );
  }

  stop(): void {
    this.#stop.abort(new Error("the store has closed"));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.stop();
    await waitAtMost(this.#host.backend.clock, STOP_MS_MAX, this.#untilIdle());
    this.#attempts.close();
  }

  async #run(opened: Promise<boolean>): Promise<void> {
    const { intervalMs } = this.#settings;
    const { signal } = this.#stop;
    const retry = { ...RETRY, maxMs: Math.min(RETRY.maxMs, intervalMs) };
    const drawDueMs = () => (1 + PLATFORM_PRNG.next() * STAGGER_SHARE) * intervalMs;
    let dueMs = intervalMs;
    for (let failures = 0, isFirst = true; !signal.aborted; isFirst = false) {
      const { newestMs } = this.monitor;
      while (this.#attempt !== null) await this.#untilIdle();
      const hasSucceeded = await this.#begin({ dueMs, isFirst }, opened).then(
        () => true,
        isReported,
      );
      if (this.monitor.newestMs !== newestMs) dueMs = drawDueMs();
      failures = hasSucceeded ? 0 : failures + 1;
      const waitMs = hasSucceeded
        ? Math.min(CHECK_MS, dueMs - this.#attempts.ageMs)
        : backoffMs(retry, failures - 1, PLATFORM_PRNG);
      if (hasSucceeded && !await opened) return;
      await pause(this.#host.backend.clock, waitMs, signal);
    }
  }

  async #backUpForCall(): Promise<ListedBackup | null> {
    const { intervalMs, location } = this.#settings;
    // An attempt that a freeze has interrupted may fail, and this call then makes its own.
    const { revision } = this.#host.backend.machine.store;
    const lacksWrites = () => revision > (this.#startRevision ?? Infinity);
    while (this.#attempt !== null) {
      const saved = await this.#untilIdle();
      if (saved && !lacksWrites()) return listedBackup(saved);
    }
    const revisionMin = lacksWrites() ? revision : 0;
    const dueMs = (1 - EARLY_SHARE) * intervalMs;
    const sinceCheckMs = Math.abs(this.#host.backend.clock.wallMs() - this.#checkedMs);
    const isKnown = sinceCheckMs < CHECK_MS && this.monitor.error === "" && revisionMin === 0;
    if (isKnown && this.#attempts.ageMs < dueMs && !this.#stop.signal.aborted) return null;
    const saved = await this.#begin({ dueMs, revisionMin }, Promise.resolve(true)).catch(
      (cause) => {
        const message = `Cannot back up to ${location}: ${withoutPasswords(reasonOf(cause))}`;
        throw new KvorumError("UNAVAILABLE", message, { cause });
      },
    );
    return saved && listedBackup(saved);
  }

  /** Waits for the attempt in progress, and returns the backup that it saved. */
  async #untilIdle(): Promise<BackupFile | null | false | undefined> {
    return await this.#attempt?.catch(isReported);
  }

  #begin(
    { isFirst, ...need }: Need & { readonly isFirst?: boolean },
    opened: Promise<boolean>,
  ): Promise<BackupFile | null> {
    return this.#attempt = this.#attempts.backUpIfNeeded(need, opened).then((saved) => {
      if (saved !== null || need.revisionMin) {
        this.#startRevision = isFirst ? saved!.revision : null;
      }
      this.monitor.error = "";
      this.#checkedMs = this.#host.backend.clock.wallMs();
      return saved;
    }, (error) => {
      this.#report(error);
      throw error;
    }).finally(() => this.#attempt = null);
  }

  #report(failure: unknown): void {
    if (this.#stop.signal.aborted) return;
    this.monitor.error = withoutPasswords(reasonOf(failure));
    this.#host.onFailure(this.monitor.error);
  }
}

/** Handles the failure of an attempt, which has reported it already. */
function isReported(): false {
  return false;
}
