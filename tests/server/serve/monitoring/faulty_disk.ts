/**
 * Preloaded into a server: delays each fdatasync by the milliseconds in the file DATA_DIR.delay.
 */
import fs from "node:fs";

const control = `${Deno.args[Deno.args.indexOf("--data-dir") + 1]}.delay`;
const { fdatasync } = fs;
const delayMs = () => fs.existsSync(control) ? Number(fs.readFileSync(control, "utf8")) : 0;

Object.assign(fs, {
  fdatasync(descriptor: number, done: (error: Error | null) => void) {
    const startMs = performance.now();
    const attempt = () => {
      if (performance.now() - startMs >= delayMs()) fdatasync(descriptor, done);
      else setTimeout(attempt, 50);
    };
    attempt();
  },
});
