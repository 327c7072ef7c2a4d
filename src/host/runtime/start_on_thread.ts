/**
 * Node.js and Bun report exit code 0 for a child that a real-time signal has killed. Linux shows
 * the true status in `/proc`, but only until the runtime reaps the child, which it does before it
 * runs any listener. So a worker thread starts the program and then blocks, which delays the
 * reaping until the main thread has read the status.
 */
import { readFileSync } from "node:fs";
import process from "node:process";
import { MessageChannel, receiveMessageOnPort, Worker } from "node:worker_threads";
import { type ExitStatus, exitStatusOf, killedBy } from "./child_process.ts";
import { type ProgramLine, StartedProgram } from "./started_program.ts";

/** The indexes of the two flags that the threads share. */
const HAS_REPORTED = 0;
const MAY_REAP = 1;
const START_TIMEOUT_MS = 60_000;
/** The bits of a wait status that hold the fatal signal. */
const SIGNAL_MASK = 0x7f;

const THREAD = `
const { parentPort, workerData } = process.getBuiltinModule("node:worker_threads");
const { spawn } = process.getBuiltinModule("node:child_process");
const { file, args, env, flags, port } = workerData;
const report = (result) => {
  port.postMessage(result);
  Atomics.store(flags, ${HAS_REPORTED}, 1);
  Atomics.notify(flags, ${HAS_REPORTED});
};
const fail = ({ code, message }) => report({ code, message });
try {
  const child = spawn(file, args, { env, stdio: [0, 1, 2] });
  child.on("error", fail).on("exit", (...status) => parentPort.postMessage(status));
  if (child.pid !== undefined) {
    report({ pid: child.pid });
    Atomics.wait(flags, ${MAY_REAP}, 0);
  }
} catch (error) {
  fail(error);
}
`;

/** Whether {@linkcode startOnThread} works for this program in this process. */
export function canStartOnThread({ onOutput }: ProgramLine): boolean {
  return process.platform === "linux" && !onOutput && process.permission?.has("worker") !== false;
}

/**
 * Blocks until the program has started.
 * @throws {Error} if it cannot be started
 */
export function startOnThread({ file, args, env }: ProgramLine): StartedProgram {
  const flags = new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT));
  const { port1: reports, port2: port } = new MessageChannel();
  const thread = new Worker(THREAD, {
    eval: true,
    workerData: { file, args, env, flags, port },
    transferList: [port],
    // The thread must not load the user's preloaded modules again.
    env: {},
    execArgv: [],
    // Node.js would otherwise open this process's streams, and so make shared pipes non-blocking.
    stdout: true,
    stderr: true,
  });
  Atomics.wait(flags, HAS_REPORTED, 0, START_TIMEOUT_MS);
  const { pid, code, message } = receiveMessageOnPort(reports)?.message ??
    { message: `no thread started within ${START_TIMEOUT_MS} ms` };
  reports.close();
  if (pid === undefined) {
    thread.terminate();
    throw Object.assign(new Error(message), { code });
  }
  const reaped = new Promise<ExitStatus>((resolve, reject) => {
    thread.on("error", reject).on("message", ([code, name]) => resolve(exitStatusOf(code, name)));
  });
  const exited = untilZombie(pid).then(async (signal) => {
    Atomics.store(flags, MAY_REAP, 1);
    Atomics.notify(flags, MAY_REAP);
    const status = await reaped;
    return status.code === 0 && signal > 0 ? killedBy(signal) : status;
  });
  return new StartedProgram(pid, exited);
}

/** Waits for a child to exit. Resolves with the fatal signal's number, or 0 if none is known. */
function untilZombie(pid: number): Promise<number> {
  return new Promise((resolve) => {
    const check = () => {
      const signal = fatalSignalOf(pid);
      if (signal === "running") return;
      process.off("SIGCHLD", check);
      resolve(signal);
    };
    process.on("SIGCHLD", check);
    check();
  });
}

/** Reads a child's fatal signal from `/proc`, or 0. Ref: proc_pid_stat(5), fields 3, 4 and 52. */
function fatalSignalOf(pid: number): number | "running" {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    const fields = stat.slice(stat.lastIndexOf(") ") + 2).split(" ");
    // `/proc` may belong to another PID namespace.
    if (Number(fields[1]) !== process.pid) return 0;
    return fields[0] === "Z" ? Number(fields[49]) & SIGNAL_MASK : "running";
  } catch {
    // `/proc` is missing or hides the child, so the caller uses the runtime's exit status.
    return 0;
  }
}
