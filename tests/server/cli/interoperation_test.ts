// Runs kvorum and Debian's etcdctl as processes against one cluster. Their locks must exclude each
// other, and their elections must have one leader.
import { assert, assertEquals } from "@std/assert";
import { LocalCluster } from "../../support/local_cluster.ts";
import { lacks } from "../../support/programs.ts";
import { kvorumCommand } from "../../support/server_runtime.ts";
import { CliRunner } from "./fake_terminal.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";

const [PROGRAM, ...PROGRAM_ARGS] = await kvorumCommand("deno");
const QUICK = ["--storage", "memory", "--heartbeat-interval", "10", "--election-timeout", "50"];

/** A child process whose stdout is collected. */
class ChildProgram implements AsyncDisposable {
  readonly #child: Deno.ChildProcess;
  readonly #reading: Promise<void>;
  #text = "";
  #hasExited = false;
  #onText: (() => void)[] = [];

  constructor(file: string, args: readonly string[], env: Record<string, string>) {
    this.#child = new Deno.Command(file, {
      args: [...args],
      env,
      stdin: "null",
      stdout: "piped",
      stderr: "null",
    }).spawn();
    this.#reading = this.#read();
  }

  get text(): string {
    return this.#text;
  }

  /** Waits until stdout contains `text`. */
  async until(text: string): Promise<void> {
    while (!this.#text.includes(text)) {
      assert(!this.#hasExited, `it exited without printing "${text}": ${this.#text}`);
      await new Promise<void>((resolve) => this.#onText.push(resolve));
    }
  }

  /** Sends the signal, if any, and waits for the exit code. */
  async code(signal?: Deno.Signal): Promise<number> {
    if (signal !== undefined) this.#child.kill(signal);
    await this.#reading;
    return (await this.#child.status).code;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#hasExited) this.#child.kill("SIGKILL");
    await this.code();
  }

  async #read(): Promise<void> {
    for await (const text of this.#child.stdout.pipeThrough(new TextDecoderStream())) {
      this.#text += text;
      for (const wake of this.#onText.splice(0)) wake();
    }
    this.#hasExited = true;
    for (const wake of this.#onText.splice(0)) wake();
  }
}

/** Starts either CLI against one cluster. */
class CliPair {
  readonly #url: string;
  readonly #stack: AsyncDisposableStack;
  /** An in-process CLI for inspecting the cluster. */
  readonly observer: CliRunner;

  constructor(url: string, stack: AsyncDisposableStack) {
    this.#url = url;
    this.#stack = stack;
    this.observer = new CliRunner(url);
  }

  kvorum(...args: string[]): ChildProgram {
    const env = { KVORUM_ENDPOINTS: this.#url };
    return this.#stack.use(new ChildProgram(PROGRAM, [...PROGRAM_ARGS, ...args], env));
  }

  etcdctl(...args: string[]): ChildProgram {
    const env = { ETCDCTL_API: "3", ETCDCTL_ENDPOINTS: this.#url };
    return this.#stack.use(new ChildProgram("etcdctl", args, env));
  }

  /** Waits until a lock or election has `count` contenders. */
  async untilContenders(name: string, count: number): Promise<void> {
    const line = `get ${name}/ --prefix --count-only`;
    await until(async () => Number(await this.observer.succeeds(line)) === count, 50);
  }
}

function test(what: string, run: (clis: CliPair) => Promise<void>): void {
  Deno.test({
    name: what,
    ignore: lacks("etcdctl"),
    async fn() {
      await using cluster = new LocalCluster(1, QUICK);
      await cluster.start();
      await using stack = new AsyncDisposableStack();
      await run(new CliPair(cluster.members[0].clientUrl, stack));
    },
  });
}

test("kvorum lock and etcdctl lock wait for each other", async (clis) => {
  const first = clis.kvorum("lock", "mutex");
  await first.until("mutex/");
  const second = clis.etcdctl("lock", "mutex");
  await clis.untilContenders("mutex", 2);
  const third = clis.kvorum("lock", "mutex", "--", "echo", "third");
  await clis.untilContenders("mutex", 3);
  assertEquals([second.text, third.text], ["", ""]);
  assertEquals(await first.code("SIGINT"), 0);
  await second.until("mutex/");
  assertEquals(third.text, "");
  await second.code("SIGINT");
  assertEquals([await third.code(), third.text], [0, "third\n"]);
  await clis.untilContenders("mutex", 0);
});

test("kvorum lock and etcdctl lock never run two programs at a time", async (clis) => {
  const dir = tempDirectory();
  const script = 'mkdir "$0/held" && echo in >> "$0/log" && rmdir "$0/held"';
  const program = ["--", "sh", "-c", script, dir];
  const holders = Array.from({ length: 6 }, (_, i) => {
    return (i % 2 === 0 ? clis.kvorum : clis.etcdctl).call(clis, "lock", "mutex", ...program);
  });
  const codes = await Promise.all(holders.map((holder) => holder.code()));
  assertEquals(codes, [0, 0, 0, 0, 0, 0]);
  assertEquals(await Deno.readTextFile(`${dir}/log`), "in\n".repeat(6));
});

test("kvorum elect and etcdctl elect see one leader", async (clis) => {
  const ann = clis.kvorum("elect", "boss", "ann");
  await ann.until("ann\n");
  const bob = clis.etcdctl("elect", "boss", "bob");
  await clis.untilContenders("boss", 2);
  const listeners = [clis.kvorum("elect", "-l", "boss"), clis.etcdctl("elect", "-l", "boss")];
  for (const listener of listeners) await listener.until("ann\n");
  assertEquals(bob.text, "");
  const carol = clis.kvorum("elect", "boss", "carol");
  await clis.untilContenders("boss", 3);
  assertEquals(await ann.code("SIGINT"), 0);
  await bob.until("bob\n");
  for (const listener of listeners) await listener.until("bob\n");
  assertEquals(carol.text, "");
  await bob.code("SIGINT");
  await carol.until("carol\n");
  for (const listener of listeners) await listener.until("carol\n");
  for (const { text } of listeners) assertEquals(text.match(/^(ann|bob|carol)$/gm)?.length, 3);
});
