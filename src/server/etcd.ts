/**
 * A drop-in `etcd` command for scripts and tests: `kvorum serve` with etcd's `--version` output.
 */
import process from "node:process";
import { ETCD_SERVER_VERSION } from "../api/etcd_version.ts";
import { VERSION } from "../version.ts";
import { processEnvironment } from "./flags/environment.ts";
import { RUNTIME_TITLE } from "./runtime/runtime.ts";
import { kvorum } from "./kvorum.ts";
import { serve } from "./serve/serve.ts";
import {
  type EndSignal,
  exitBySignal,
  logUncaughtErrors,
  runProgram,
  untilSignal,
} from "./serve/program.ts";

/** Tools parse the first line. Ref: etcd api/version and server/etcdmain/etcd.go. */
const VERSION_TEXT = `etcd Version: ${ETCD_SERVER_VERSION}
Git SHA: kvorum-${VERSION}
Go Version: none, ${RUNTIME_TITLE}
Go OS/Arch: ${process.platform}/${process.arch === "x64" ? "amd64" : "arm64"}`;

/**
 * Runs etcd's command line and returns the exit code. After a signal it dies by that signal
 * instead.
 */
export async function etcd(args: readonly string[]): Promise<number> {
  // etcd's proxy serves every client that reaches it.
  if (args[0] === "grpc-proxy") {
    return await kvorum(args.toSpliced(1, 0, "--allow-unauthenticated=true"));
  }
  if (args[0] === "gateway") return await kvorum(args);
  if (args.some((arg) => /^--?version(=true)?$/.test(arg))) {
    // deno-lint-ignore no-console
    console.log(VERSION_TEXT);
    return 0;
  }
  if (args.some((arg) => /^--?h(elp)?$/.test(arg))) return await kvorum(["serve", "--help"]);
  using _survival = logUncaughtErrors();
  let signal: EndSignal | null = null;
  const code = await untilSignal((ending) => {
    ending.addEventListener("abort", () => signal = ending.reason, { once: true });
    const environment = processEnvironment({ isEtcd: true });
    // etcd keeps all history by default.
    return serve(args, environment, ending, { compactsNearQuota: false });
  });
  return signal === null || code !== 0 ? code : await exitBySignal(signal);
}

if (import.meta.main) await runProgram("etcd", () => etcd(process.argv.slice(2)));
