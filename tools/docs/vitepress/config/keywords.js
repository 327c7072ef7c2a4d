// The words with which readers look for a section that it answers, but that its heading lacks. They
// include the messages of other programs. The search ranks them as it ranks headings.

/** By page and anchor. `tests/docs/links_test.ts` checks that each section exists. */
export const KEYWORDS = {
  "start/getting_started#getting-started": "quick start tutorial hello world first example",
  "start/getting_started#connect": "client endpoint url",
  "start/everyday_calls#everyday-calls": "cheat sheet cheatsheet overview common examples",
  "start/install#with-npm":
    "install package node bun import Cannot find module ERR_MODULE_NOT_FOUND",
  "start/hosts#choose-a-host":
    "which backend should choose pick compare versus vs difference recommended",
  "start/concepts#revisions": "history old previous earlier version value mvcc",
  "start/concepts#leases": "keepalive keep alive renew heartbeat",
  "start/concepts#consistency": "stale read own writes strong eventual serializable",
  "build/keys#read-and-write-keys": "put set delete list all prefix scan range paginate pagination",
  "build/keys#transactions":
    "compare swap cas atomic atomically multiple several keys conditional update only exists absent changed optimistic",
  "build/keys#watches":
    "watcher subscribe listen notify changes miss events disconnect reconnect resume realtime",
  "build/keys#expiring-keys-ttl": "expire expiry after seconds automatically temporary",
  "build/keys#counters": "increment decrement atomic count sequence number",
  "build/keys#typed-values": "json object schema validate zod type",
  "build/keys#namespaces": "tenant isolate separate apps environments prefix",
  "build/keys#timeouts-and-retries": "deadline abort safe retry write twice idempotent",
  "build/keys#synchronous-and-asynchronous-writes":
    "sync async fsync flush batch bulk pipeline fire forget hiqlite",
  "build/locks#locks-and-leader-election":
    "distributed mutex critical section holder holding process crashes dies released",
  "build/locks#limit-a-stuck-holder":
    "hung hangs forever maximum hold time force release break unlock",
  "build/locks#take-several-locks": "multiple deadlock order",
  "build/locks#try-a-lock-or-set-a-timeout": "trylock without waiting non blocking busy taken",
  "build/locks#fencing-tokens": "two holders lost expired paused stale holder",
  "build/locks#semaphores": "limit concurrent concurrency most permits",
  "build/locks#leader-election":
    "elect primary master singleton active standby instance lose leadership",
  "build/partitions#partitions": "shard sharding rebalance assign consumer group owner",
  "build/jobs#job-queues": "background worker task enqueue concurrency parallel priority",
  "build/jobs#run-a-job-once": "exactly twice duplicate idempotent delivery worker crashes",
  "build/jobs#retries-and-dead-letters":
    "retry failed failing job backoff attempts dlq letter queue",
  "build/jobs#graceful-shutdown": "sigterm stop worker drain deploy",
  "build/jobs#delayed-jobs": "delay later future postpone minutes",
  "build/schedules#schedules-cron":
    "recurring periodic task job every night nightly day daily hour only one server instance",
  "build/schedules#missed-runs": "cron skipped catch up downtime down",
  "build/schedules#time-zones": "cron timezone dst daylight saving utc",
  "build/rate_limits#rate-limits":
    "throttle limiter requests per minute second user ip api window 429",
  "build/live_data#settings": "configuration config feature flags reload restart share",
  "build/live_data#service-discovery": "register registry find instances",
  "build/testing#testing-your-application":
    "unit test mock fake memory code jest ci without server",
  "build/browsers#browsers": "frontend react offline web page",
  "build/frameworks#web-frameworks": "session store cache adapter",
  "hosts/serverless#back-up-and-restore":
    "move migrate switch data another backend sqlite postgres",
  "hosts/postgresql#postgresql":
    "existing database instead without cluster backend FATAL sorry too many clients already remaining connection slots pool",
  "hosts/postgresql#providers":
    "supabase neon rds pgbouncer pooler vercel lambda prepared statement",
  "hosts/postgresql#errors":
    "FATAL password authentication failed user pg_hba read only transaction",
  "hosts/postgresql#connection-urls": "connection string ssl",
  "hosts/postgresql#privileges-and-row-security":
    "permission denied schema public relation does not exist",
  "hosts/sqlite#sqlite-file":
    "SQLITE_BUSY database locked ERR_UNKNOWN_BUILTIN_MODULE no such built module node single machine multiple processes share",
  "hosts/bucket#bucket":
    "aws r2 minio object storage PreconditionFailed least one pre conditions specified did not hold 412",
  "hosts/bucket#keep-the-cost-low":
    "bucket price bill high expensive much requests idle slow latency",
  "hosts/bucket#keys-and-permissions":
    "iam policy credentials AccessDenied access denied 403 NoSuchBucket SignatureDoesNotMatch",
  "hosts/cloudflare#set-up": "wrangler binding deploy workers",
  "hosts/cloudflare#costs": "price bill",
  "hosts/indexeddb#indexeddb": "browser tabs share sync across between",
  "operate/cluster#run-a-cluster": "set up three nodes production deploy",
  "operate/cluster#high-availability": "how many nodes fail down failover quorum split brain",
  "operate/cluster#membership-changes": "add remove node member running cluster scale learner",
  "operate/cluster#containers": "docker compose podman image",
  "operate/security#security-and-tls": "https ssl encrypt mtls enable",
  "operate/security#browser-origins": "cors allowed origin 403",
  "operate/security#audit-log": "who accessed changed key record",
  "operate/authentication#users-and-roles": "auth password rbac permissions login",
  "operate/authentication#create-a-role-and-a-user":
    "give grant restrict service app read only access own keys prefix",
  "operate/monitoring#prometheus-and-grafana": "monitor metrics alerts",
  "operate/monitoring#probes-and-metrics": "health check endpoint readiness liveness",
  "operate/monitoring#troubleshooting": "debug slow doctor",
  "operate/backup#take-a-backup": "snapshot save export dump",
  "operate/backup#replace-a-member": "dead failed broken node",
  "operate/backup#recover-a-lost-quorum": "majority two three nodes died disaster",
  "operate/cluster#history-compaction-and-quota": "cron automatic retention growing size",
  "operate/cluster#reclaim-disk-space": "compact compaction defrag size shrink history",
  "operate/upgrades#rolling-upgrade": "update new version zero downtime",
  "operate/etcd#coming-from-etcd":
    "migrate migration move switch replace existing etcdctl client compatible",
  "operate/etcd#data": "migrate migration move import",
  "operate/guarantees#guarantees": "durability lose data loss safe",
  "reference/limits#overview": "maximum max size value key large big how many",
  "reference/benchmarks#benchmarks": "performance fast speed",
  "start/hosts#compared-with-other-libraries": "redis vs versus alternative",
  "reference/errors#cannot-connect":
    "ECONNREFUSED UNAVAILABLE connection refused established ENOTFOUND fetch failed self signed " +
    "certificate unknown authority x509 blocked CORS policy",
  "reference/errors#a-call-times-out":
    "context deadline exceeded DEADLINE_EXCEEDED request timed out ETIMEDOUT rpc code Unavailable no leader changed",
  "reference/errors#the-store-is-full":
    "store holds bytes write needs quota mvcc NOSPACE ENOSPC no space left heap out memory",
  "reference/errors#a-request-is-rejected": "RESOURCE_EXHAUSTED message larger than max",
  "reference/errors#locks-leases-and-jobs":
    "lease not found job failed attempt worker crashed lost session",
  "reference/errors#a-server-does-not-start": "EADDRINUSE listen bind port",
  "reference/errors#cloudflare-workers": "Cannot perform I/O behalf different request",
  "reference/errors#browsers": "QuotaExceededError DOMException",
};
