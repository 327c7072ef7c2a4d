import type { Mutant } from "./mutant_source.ts";

/** Bugs in job queues and their workers. */
export const JOB_MUTANTS: readonly Mutant[] = [
  {
    name: "a sooner delayed job does not wake the worker",
    file: "extras/jobs/worker/watch.ts",
    search: "if (this.dueMs < before) this.wake();",
    replace: "if (before === Infinity) this.wake();",
    caughtBy: [
      "extras/jobs/job_races_test.ts",
      "an idle worker wakes for the soonest of the delayed jobs",
    ],
  },
  {
    name: "a later delayed job postpones a sooner one",
    file: "extras/jobs/worker/watch.ts",
    search: "Math.min(dueMs, this.dueMs)",
    replace: "dueMs",
    caughtBy: [
      "extras/jobs/job_races_test.ts",
      "an idle worker wakes for the soonest of the delayed jobs",
    ],
  },
  {
    name: "an idle worker misses an abandoned job",
    file: "extras/jobs/worker/watch.ts",
    search: "if (!isGone && isItemId(itemIdOf(id))) this.#add(JOB_RETURNED, revision);",
    replace: "",
    caughtBy: [
      "extras/jobs/work_test.ts",
      "work() hands the job of a lost worker to another",
    ],
  },
  {
    name: "a worker keeps a watch that a compaction broke",
    file: "extras/jobs/worker/watch.ts",
    search: "this.hasEnded = true;",
    replace: "",
    caughtBy: [
      "extras/jobs/job_races_test.ts",
      "an idle worker finds a job whose event was compacted",
    ],
  },
  {
    name: "an old job frees a newer job's jobId",
    file: "extras/jobs/layout/keys.ts",
    search: '[compare.value(key, "==", id)]',
    replace: "[]",
    caughtBy: [
      "extras/jobs/job_races_test.ts",
      "a requeued job leaves the jobId of a newer job in place",
    ],
  },
  {
    name: "a duplicate jobId is admitted",
    file: "extras/jobs/producer/direct_jobs.ts",
    search: "[isNew, compare.missing(idKey)]",
    replace: "[isNew]",
    caughtBy: [
      "extras/jobs/job_options_test.ts",
      "a jobId admits one job until that is done or dead",
    ],
  },
  {
    name: "a dead letter keeps its jobId",
    file: "extras/jobs/worker/outcomes.ts",
    search: "...keys.freeJobIdOps(id, record, true),",
    replace: "",
    caughtBy: [
      "extras/jobs/job_races_test.ts",
      "a requeued job leaves the jobId of a newer job in place",
    ],
  },
  {
    name: "a producer frees a jobId that was taken again",
    file: "extras/jobs/layout/first_layout.ts",
    search: '.when(compare.modRevision(idKey.key, "==", idKey.modRevision))',
    replace: "",
    caughtBy: [
      "extras/jobs/job_races_test.ts",
      "one of two producers takes a jobId that a finished job left behind",
    ],
  },
  {
    name: "a requeued job takes a newer job's jobId",
    file: "extras/jobs/producer/dead_letters.ts",
    search: "[compare.missing(idKey)]",
    replace: "[]",
    caughtBy: [
      "extras/jobs/job_races_test.ts",
      "a requeued job leaves the jobId of a newer job in place",
    ],
  },
  {
    name: "a dead letter is requeued twice",
    file: "extras/jobs/producer/dead_letters.ts",
    search: ".when(compare.exists(this.#keyOf(id)))",
    replace: "",
    caughtBy: [
      "extras/jobs/job_races_test.ts",
      "a dead letter that is requeued meanwhile is not requeued or deleted",
    ],
  },
  {
    name: "an expired claim records its outcome",
    file: "extras/jobs/worker/claims.ts",
    search: 'compare.createRevision(keys.claims + id, "==", token)',
    replace: 'compare.missing("absent")',
    caughtBy: [
      "extras/jobs/job_races_test.ts",
      "a worker whose claim has passed to another records no outcome",
    ],
  },
  {
    name: "two workers claim the same job",
    file: "extras/jobs/worker/claims.ts",
    search: '[compare.modRevision(kv.key, "==", kv.modRevision)];',
    replace: "[];",
    caughtBy: [
      "extras/jobs/work_test.ts",
      "work() notices what changes in a backlog between two reads of its head",
    ],
  },
  {
    name: "two workers claim an item that is still being copied",
    file: "extras/jobs/worker/claims.ts",
    search: "if (isNew) conditions.push(compare.missing(keys.active + id));",
    replace: "",
    caughtBy: [
      "extras/jobs/job_races_test.ts",
      "a large item is claimed once, although it stays in the queue until it is copied",
    ],
  },
  {
    name: "a claim outlives its worker's session",
    file: "extras/jobs/worker/claims.ts",
    search: '"", { lease })',
    replace: '"")',
    caughtBy: [
      "extras/jobs/job_failures_test.ts",
      "only the job that crashes its process becomes a dead letter",
    ],
  },
  {
    name: "a released job counts its attempt",
    file: "extras/jobs/worker/crashes.ts",
    search: "attempts: attempts - 1",
    replace: "attempts",
    caughtBy: [
      "extras/jobs/job_failures_test.ts",
      "a stop lets running jobs finish within gracePeriodMs, and returns the others uncounted",
    ],
  },
  {
    name: "a finished job's value stays",
    file: "extras/jobs/worker/outcomes.ts",
    search: ", op.delete(value)]",
    replace: "]",
    caughtBy: [
      "extras/jobs/job_options_test.ts",
      "an idle worker runs delayed jobs when they are due, and not before",
    ],
  },
  {
    name: "a delayed job runs early",
    file: "extras/jobs/worker/head.ts",
    search: "this.#keys.dueMsOf(kv) <= this.#session.client.clock.wallMs()",
    replace: "true",
    caughtBy: [
      "extras/jobs/job_options_test.ts",
      "an idle worker runs delayed jobs when they are due, and not before",
    ],
  },
  {
    name: "a worker claims from an outdated view",
    file: "extras/jobs/worker/compare_claimer.ts",
    search: "guard ?? []",
    replace: "[]",
    caughtBy: [
      "extras/jobs/work_test.ts",
      "work() runs jobs by priority, including one enqueued by the previous job",
    ],
  },
  {
    name: "a failed job gets one attempt too many",
    file: "extras/jobs/worker/handler.ts",
    search: "counted >= attempts",
    replace: "counted > attempts",
    caughtBy: [
      "extras/jobs/work_test.ts",
      "work() retries with backoff, then keeps a dead letter that can be requeued",
    ],
  },
  {
    name: "a NonRetryableError is retried",
    file: "extras/jobs/worker/handler.ts",
    search: " || error instanceof NonRetryableError",
    replace: "",
    caughtBy: [
      "extras/jobs/job_options_test.ts",
      "a jobId admits one job until that is done or dead",
    ],
  },
  {
    name: "a job's timeout does not abort its signal",
    file: "extras/jobs/worker/handler.ts",
    search: "    abort(error);\n",
    replace: "",
    caughtBy: [
      "extras/jobs/work_test.ts",
      "work() fails a job that hangs beyond timeoutMs, or throws what cannot be printed",
    ],
  },
  {
    name: "a worker starts a job after its session has lapsed",
    file: "extras/jobs/worker/worker.ts",
    search: "!this.#session.isLive || ",
    replace: "",
    caughtBy: [
      "extras/jobs/job_races_test.ts",
      "a worker that was paused past its session does not start the job that it claimed",
    ],
  },
  {
    name: "a job that crashes its workers is retried forever",
    file: "extras/jobs/worker/crashes.ts",
    search: '? "exhausted" : "isolate"',
    replace: '? "isolate" : "isolate"',
    caughtBy: [
      "extras/jobs/job_failures_test.ts",
      "only the job that crashes its process becomes a dead letter",
    ],
  },
  {
    name: "a replacement removes a job that was just claimed",
    file: "extras/jobs/producer/changes.ts",
    search: "conditions.push(...isUnclaimed(keys, old));",
    replace: "",
    caughtBy: [
      "extras/jobs/job_races_test.ts",
      "a replacement waits for the job that a worker claims before it is written",
    ],
  },
  {
    name: "the search for a delayed job never leaves its first page",
    file: "extras/jobs/layout/record_search.ts",
    search: "if (!page.more) return null;\n    range.from",
    replace: "return null;\n    range.from",
    caughtBy: [
      "extras/jobs/job_races_test.ts",
      "get() finds a delayed job that an earlier release wrote behind many others",
    ],
  },
  {
    "name": "with Next: a lost response leaves its jobs claimed",
    "file": "extras/jobs/worker/next_claimer.ts",
    "search": "error instanceof OutcomeUnknownError && round.free > 0",
    "replace": "false",
    "caughtBy": [
      "extras/jobs/job_next_test.ts",
      "a worker frees the jobs of a Next whose retry has reached an older server",
    ],
  },
  {
    "name": "with Next: a full worker takes a wake-up",
    "file": "extras/jobs/worker/worker.ts",
    "search": "isEnding || this.#slots.free === 0;",
    "replace": "isEnding;",
    "caughtBy": [
      "extras/jobs/job_next_test.ts",
      "a worker without a free slot does not take the wake-up of one that has room",
    ],
  },
  {
    "name": "with Next: a job falls due by the server's clock",
    "file": "extras/jobs/worker/next_claimer.ts",
    "search": "skewMs: this.#skewMs",
    "replace": "skewMs: 0",
    "caughtBy": [
      "extras/jobs/job_next_test.ts",
      "a job falls due by its worker's clock, also after the worker has reconnected",
    ],
  },
  {
    "name": "with Next: an idle worker's client keeps its timer",
    "file": "client/transport/pending_call.ts",
    "search": "this.byteLength > 0 && awaitsEvent(this.method)",
    "replace": "false",
    "caughtBy": [
      "extras/jobs/job_next_test.ts",
      "a client without pings holds no timer for an idle worker",
    ],
  },
  {
    name: "a cancellation deletes a large job that is about to run",
    file: "extras/jobs/producer/changes.ts",
    search: "JSON.stringify(asLastAttempt(job.record)))]",
    replace: 'JSON.stringify(asLastAttempt(job.record))), op.delete(job.record.source ?? "none")]',
    caughtBy: [
      "extras/jobs/job_changes_test.ts",
      "a large item that is cancelled while its worker copies it runs once",
    ],
  },
  {
    name: "a lost claim makes a dead letter",
    file: "extras/jobs/worker/crashes.ts",
    search: "return hasReachedHandler && ",
    replace: "return ",
    caughtBy: [
      "extras/jobs/job_crashes_test.ts",
      "a job runs alone from its second crash on, and dies only of a crash in isolation",
    ],
  },
  {
    name: "an outage at the start of a last attempt keeps the job from its handler",
    file: "extras/jobs/worker/isolation.ts",
    search: "session.remainingMs / 2",
    replace: "session.remainingMs",
    caughtBy: [
      "extras/jobs/job_recovery_test.ts",
      "a last attempt reaches its handler if the response to its start",
    ],
  },
  {
    name: "an interrupted job is requeued twice",
    file: "extras/jobs/worker/recovery.ts",
    search: "[isStillInterrupted]",
    replace: "[]",
    caughtBy: [
      "extras/jobs/job_recovery_test.ts",
      "a worker does not requeue a job that another has recovered and finished",
    ],
  },
  {
    name: "a job with a jobId overtakes those of a clock that is ahead",
    file: "extras/jobs/producer/direct_jobs.ts",
    search: "isFirst ? rangesAfter",
    replace: "false ? rangesAfter",
    caughtBy: [
      "extras/jobs/job_order_test.ts",
      "jobs keep their order although a producer's clock is ahead",
    ],
  },
  {
    name: "a member that lags rejects a Next",
    file: "api/services/jobs_service.ts",
    search: "await backend.linearize({ ...proposeOptions(context), ...NO_LEASES });",
    replace: "",
    caughtBy: [
      "api/services/jobs_next_test.ts",
      "a member catches up before it rejects a Next for its level",
    ],
  },
  {
    name: "an isolated attempt forgets a cancellation before its start",
    file: "extras/jobs/worker/isolation.ts",
    search: "isLastAttempt(started.record) ? started : outcome.claim",
    replace: "outcome.claim",
    caughtBy: [
      "extras/jobs/job_recovery_test.ts",
      "a job that is cancelled just before it starts alone leaves no dead letter",
    ],
  },
  {
    name: "a job is blamed for the crash of another queue",
    file: "extras/jobs/worker/isolation.ts",
    search: "isAloneInClient ? attempts : undefined",
    replace: "attempts",
    caughtBy: ["extras/jobs/job_recovery_test.ts", "takes no job of another queue"],
  },
  {
    name: "a job passes items that its worker has not read",
    file: "extras/jobs/worker/head.ts",
    search: "lastRead: head.more",
    replace: "lastRead: false",
    caughtBy: [
      "extras/jobs/job_order_test.ts",
      "a job with a jobId does not pass an item that lies behind a nested queue",
    ],
  },
  {
    name: "a worker below level 7 lets Next take a user's record",
    file: "extras/jobs/worker/next_claimer.ts",
    search: "keys.items.acceptsEtcdItems ? JOBS.Next : JOBS.NextOwn",
    replace: "JOBS.Next",
    caughtBy: ["extras/jobs/etcd_items_test.ts", "leaves records with 19-digit IDs alone"],
  },
  {
    name: "a wall clock ends the claim of a running job",
    file: "base/queue_key.ts",
    search: "JOB_CLAIM.test(key)",
    replace: "false",
    caughtBy: ["backend/serverless/job_claims_test.ts", "starts no running job again"],
  },
];
