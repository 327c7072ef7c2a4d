/** Runs one seed of a simulator per message. See `runner.ts`. */
import { SIMULATORS } from "./simulators.ts";

self.onmessage = async ({ data: { name, seed } }) => {
  try {
    const simulator = await SIMULATORS[name]();
    const { digest, events } = await simulator.run(seed);
    const { requiredEvents, coverageRuns } = simulator;
    self.postMessage({ digest, events: [...events], requiredEvents, coverageRuns });
  } catch (error) {
    self.postMessage({ failure: Deno.inspect(error) });
  }
};
