/**
 * Asks Linux to schedule a process, and all that it starts later, for throughput.
 *
 *     deno run -A tools/long_slices.ts PID
 *
 * The tests keep about ten threads runnable. By default each wake-up may preempt one of them, so a
 * machine with few cores spends much of its time on switching.
 *
 * Ref: sched_setattr(2). Debian 12's `chrt` cannot set the slice. Linux before 6.12 ignores it.
 */
import { getPriority } from "node:os";
import { checkArguments } from "./program.ts";

/** The number of the system call, for which glibc before 2.41 has no function. */
const SCHED_SETATTR = { x86_64: 314n, aarch64: 274n }[Deno.build.arch];
const SCHED_BATCH = 3;
const SLICE_NS = 10_000_000n;

/** The layout of `struct sched_attr`. */
const ATTRIBUTES_BYTES = 48;
const OFFSETS = { size: 0, policy: 4, nice: 16, runtime: 24 };

checkArguments(import.meta.url);
if (Deno.build.os !== "linux") throw new Error("Cannot set the time slice: this needs Linux");
const pid = Number(Deno.args[0]);
const attributes = new DataView(new ArrayBuffer(ATTRIBUTES_BYTES));
attributes.setUint32(OFFSETS.size, ATTRIBUTES_BYTES, true);
attributes.setUint32(OFFSETS.policy, SCHED_BATCH, true);
attributes.setInt32(OFFSETS.nice, getPriority(pid), true);
attributes.setBigUint64(OFFSETS.runtime, SLICE_NS, true);

const { symbols } = Deno.dlopen("libc.so.6", {
  syscall: { parameters: ["i64", "i32", "buffer", "u32"], result: "i64" },
});
if (symbols.syscall(SCHED_SETATTR, pid, attributes.buffer, 0) !== 0n) {
  throw new Error(`Cannot set the time slice of process ${pid}: the system refuses sched_setattr`);
}
