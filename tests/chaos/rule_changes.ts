// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
import { KvorumError, schedule } from "@kvorum/kvorum";
import { sleep } from "./environment.ts";

const RARE = { cron: "0 0 29 2 *" };
const DENSE = { everySeconds: 0.25 };
/** How long the rare rule stays in force, in which the dense one would have had several runs. */
const RARE_MS = 1_500;
/** Long enough for a session to survive on a saturated host. */
const TTL_SECONDS = 10;

/** Schedules whose rule changes from a rare to a dense one. None may run for a time before that. */
export class RuleChanges {
  /** Changes one new schedule after another, until the signal aborts. */
  async run(name, env, findings, signal) {
    await using client = env.connect();
    for (let round = 0; !signal.aborted; round++) {
      await change(client, `rules/${name}/${round}`, env, findings, signal).catch(async (error) => {
        if (!(error instanceof KvorumError)) throw error;
        findings.countFailure(error);
        await sleep(env, RARE_MS);
      });
    }
  }

  async check() {}
}

async function change(client, name, env, findings, signal) {
  const start = (rule, stop, run) =>
    schedule(
      client,
      name,
      { ...rule, ttlSeconds: TTL_SECONDS, signal: AbortSignal.any([signal, stop]) },
      run,
    );
  const [rare, dense] = [new AbortController(), new AbortController()];
  await Promise.all([
    start(RARE, rare.signal, () => {}),
    sleep(env, RARE_MS).then(() => rare.abort()),
  ]);
  const changedMs = env.clock.wallMs();
  await start(DENSE, dense.signal, ({ time }) => {
    const earlyMs = changedMs - time.getTime();
    if (earlyMs > RARE_MS / 2) findings.report(`${name} ran for ${earlyMs} ms before its change`);
    findings.count("rules changed");
    dense.abort();
  });
}
