/** What a host knows of its backups, for its metrics, its status and its problems. */
import { gauges, type Metric } from "../../api/metrics/metric.ts";
import type { Backend } from "../../backend/backend.ts";
import { formatAge } from "../../base/format_age.ts";
import { formatId, NO_MEMBER } from "../../base/ids.ts";
import type { BackupStatus, HealthProblem } from "../../proto/maintenance.ts";
import type { BackupState } from "./plan.ts";

/** The operator's next step for a problem of the kind `backup`. */
export const BACKUP_ADVICE: string = "Check the destination of the backups, its free space and " +
  "the credentials. The member's log has the whole error, and it retries automatically.";
/** A backup is overdue after this many intervals. `deploy/alerts.yaml` has the same number. */
const OVERDUE_INTERVALS = 2;
/** A word that is a path or a URL, or part of one. */
const LOCATION = /[^\s'"(]*[/\\][^\s'")]*/g;

/** The schedule writes the fields. Without an interval, the monitor reports nothing. */
export class BackupMonitor implements BackupState {
  newestMs: number | null = null;
  error = "";
  notes: readonly string[] = [];
  readonly #backend: Pick<Backend, "clock" | "memberId" | "machine">;
  readonly #intervalMs: number | null;
  readonly #startedMs: number;

  /** @param intervalMs Null if the host takes no backups. */
  constructor(backend: Pick<Backend, "clock" | "memberId" | "machine">, intervalMs: number | null) {
    this.#backend = backend;
    this.#intervalMs = intervalMs;
    this.#startedMs = backend.clock.nowMs();
  }

  /** The age of the newest backup, which is infinite if none is known. */
  get ageMs(): number {
    return Math.max(0, this.#backend.clock.wallMs() - (this.newestMs ?? -Infinity));
  }

  /** Safety: any user can read a status or the metrics, so only the log has paths and URLs. */
  get #publicError(): string {
    return this.error.replace(LOCATION, "…");
  }

  status(): BackupStatus | undefined {
    if (this.#intervalMs === null) return undefined;
    const exists = this.newestMs !== null;
    const ageMs = exists ? Math.round(this.ageMs) : 0;
    return { exists, ageMs, error: this.#publicError, notes: [...this.notes] };
  }

  problems(): HealthProblem[] {
    if (this.#intervalMs === null) return [];
    const { clock, memberId, machine } = this.#backend;
    const name = machine.members.get(memberId)?.name || formatId(memberId);
    const newest = this.newestMs === null
      ? "no backup is known"
      : `the newest backup is ${formatAge(this.ageMs)} old`;
    const problem = { kind: "backup", severity: "warning", advice: BACKUP_ADVICE };
    if (this.error !== "") {
      const message = `Member ${name} cannot back up, and ${newest}: ${this.#publicError}`;
      return [{ ...problem, memberId, message }];
    }
    const waitedMs = this.newestMs === null ? clock.nowMs() - this.#startedMs : this.ageMs;
    if (waitedMs <= OVERDUE_INTERVALS * this.#intervalMs) return [];
    return [{ ...problem, memberId: NO_MEMBER, message: `A backup is overdue: ${newest}` }];
  }

  metrics(): Metric[] {
    const intervalMs = this.#intervalMs;
    return [
      gauges(
        "kvorum_backup_age_seconds",
        "Age of this cluster's newest automatic backup, as this member last listed it. +Inf if " +
          "it knows of none.",
        () => intervalMs === null ? [] : [[{}, this.ageMs / 1_000]],
      ),
      gauges(
        "kvorum_backup_interval_seconds",
        "The time between automatic backups, such as the value of --backup-interval.",
        () => intervalMs === null ? [] : [[{}, intervalMs / 1_000]],
      ),
      gauges(
        "kvorum_backup_failing",
        "1 if this member's last attempt to back up failed, with the cause in the label error.",
        () => intervalMs === null ? [] : [[{ error: this.#publicError }, this.error ? 1 : 0]],
      ),
    ];
  }
}
