/** Runs one seed of a simulator per message. See `runner.ts`. */
import { format } from "node:util";
import { say } from "../../tools/say.ts";
import { SIMULATORS } from "./simulators.ts";

const STACK_FRAMES = Error.stackTraceLimit;

self.onmessage = async ({ data: { name, seed, isRepeat } }) => {
  // Why: stack traces hold the checkout's path, so a run that depends on them differs between
  // machines. Shorter traces in the second run show that on one machine.
  Error.stackTraceLimit = isRepeat ? 1 : STACK_FRAMES;
  // deno-lint-ignore no-console -- a warning can be traced only if it names its run
  console.warn = (...parts) => say(`${name}, seed ${seed}: ${format(...parts)}`);
  try {
    const simulator = await SIMULATORS[name]();
    const { digest, events } = await simulator.run(seed);
    const { requiredEvents, coverageRuns } = simulator;
    self.postMessage({ digest, events: [...events], requiredEvents, coverageRuns });
  } catch (error) {
    self.postMessage({ failure: Deno.inspect(error) });
  }
};
