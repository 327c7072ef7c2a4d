import { assert } from "../../../base/assert.ts";
import { UNCOMMITTED_BYTES_MAX } from "../../../base/limits.ts";
import { CorruptedPageError } from "../../../core/mvcc/paged/page_format.ts";
import type { Machine } from "../../../core/state_machine/machine.ts";
import type { CommandResult } from "../../../core/state_machine/result.ts";
import { type Command, needsStamp, type RequestAttempt } from "../../../proto/command.ts";
import { callerStamp, stampBytesMax } from "../../../proto/stamp.ts";
import { MemberError } from "../../errors.ts";
import type { ArrivedCommand, RetryScreen } from "../../retry_screen.ts";
import type { Engine } from "../engine.ts";
import { asRequestError } from "../errors.ts";
import { encodeCommands, type WaitingBatch } from "../entry.ts";

/** What a command adds to a batch beyond its body and its stamp, at most. */
const COMMAND_OVERHEAD_BYTES = 32;
/**
 * A batch grows to this size, so that several fit into one entry. A larger request travels alone.
 */
const BATCH_BYTES_MAX = 131_072;

/** A command as its caller proposes it. */
export interface QueuedCommand extends Command {
  readonly identity: RequestAttempt | null;
  /** The subject of the caller's scoped token, for its stamp. */
  readonly subject?: string | undefined;
}

type WaitingCommand = ArrivedCommand & Pick<QueuedCommand, "subject">;

/** What decides the stamps of a batch. */
export interface StampSource {
  hasJournal(): boolean;
  wallMs(): number;
}

/** A command whose result a caller awaits. */
interface Proposal {
  readonly command: WaitingCommand;
  readonly deadlineAtMs: number;
  readonly resolve: (result: CommandResult) => void;
  readonly reject: (error: unknown) => void;
}

/** An instance's writes: one batch on its way into the log, and the commands queued behind it. */
export class WriteQueue {
  readonly #retries: RetryScreen;
  readonly #stamps: StampSource;
  #queued: Proposal[] = [];
  #sent: Proposal[] = [];
  #batch: (WaitingBatch & { commands: Uint8Array }) | null = null;
  /** The commands of that batch, if it was encoded before the store had a journal. */
  #unstamped: readonly WaitingCommand[] | null = null;
  /** The size of all queued and sent commands. */
  byteLength = 0;
  /** How many commands ended without a result. */
  failedCount = 0;

  constructor(retries: RetryScreen, stamps: StampSource) {
    this.#stamps = stamps;
    this.#retries = retries;
  }

  /** The batch on its way into the log. */
  get batch(): WaitingBatch | null {
    return this.#batch;
  }

  /** How many commands await their result. */
  get size(): number {
    return this.#queued.length + this.#sent.length;
  }

  /** Queues a command. */
  add(
    given: QueuedCommand,
    deadlineAtMs: number,
  ): Promise<CommandResult> {
    if (this.byteLength >= UNCOMMITTED_BYTES_MAX) {
      this.failedCount++;
      const message = `Cannot queue the write: ${this.byteLength} bytes are already waiting`;
      return Promise.reject(new MemberError("too many requests", message));
    }
    const command = { ...given, identity: given.identity && this.#retries.arrive(given.identity) };
    this.byteLength += sizeOf(command);
    return new Promise((resolve, reject) => {
      this.#queued.push({ command, deadlineAtMs, resolve, reject });
    });
  }

  /**
   * Returns the current batch. If there is none, makes one of the queued commands that `engine`
   * admits, and rejects those that it refuses.
   */
  nextBatch(
    describe: () => Omit<WaitingBatch, "commands">,
    engine?: Pick<Engine, "admit">,
  ): WaitingBatch | null {
    while (this.#sent.length === 0 && this.#queued.length > 0) {
      let byteLength = 0;
      const overflow = this.#queued.findIndex(({ command }) =>
        (byteLength += sizeOf(command)) > BATCH_BYTES_MAX
      );
      const next = this.#queued.slice(0, overflow < 0 ? Infinity : Math.max(1, overflow));
      try {
        const count = engine?.admit(next.map(({ command }) => command)) ?? next.length;
        this.#sent = this.#queued.splice(0, count);
      } catch (error) {
        // The API reports an unreadable page as it does for a read.
        const reason = error instanceof CorruptedPageError ? error : asRequestError(error);
        this.#reject(this.#release(this.#queued.splice(0, 1))[0], reason);
      }
    }
    if (this.#batch === null && this.#sent.length > 0) {
      const commands = this.#encode(this.#retries.screen(this.#sent.map(({ command }) => command)));
      this.#batch = { ...describe(), commands };
    } else if (this.#batch !== null && this.#unstamped !== null && this.#stamps.hasJournal()) {
      // The batch has lost against the entry that created the journal. Both encodings have one id,
      // so the log applies only one of them.
      this.#batch.commands = this.#encode(this.#unstamped);
    }
    return this.#batch;
  }

  #encode(commands: readonly WaitingCommand[]): Uint8Array {
    const hasJournal = this.#stamps.hasJournal();
    this.#unstamped = hasJournal ? null : commands;
    return encodeCommands(
      commands.map((command) =>
        needsStamp(command.kind, hasJournal)
          ? { ...command, stamp: callerStamp(this.#stamps.wallMs(), command.subject) }
          : command
      ),
    );
  }

  /** Resolves the current batch, which the machine has applied. */
  settle(results: readonly CommandResult[]): void {
    assert(results.length === this.#sent.length, "A batch must have one result for each command");
    this.#takeSent().forEach(({ resolve }, at) => resolve(results[at]));
  }

  /**
   * Gives up the current batch. Commands that the machine remembers by their request identity get
   * their result, and the others `error`.
   *
   * @param machine Null if its state is not known to be durable.
   */
  abandon(machine: Machine | null, error: Error): void {
    for (const proposal of this.#takeSent()) {
      const result = machine?.storedResultOf(proposal.command) ?? null;
      if (result === null) this.#reject(proposal, error);
      else proposal.resolve(result);
    }
  }

  /**
   * Rejects the commands whose deadline is at or before `nowMs`. A sent one may still take effect.
   */
  expire(nowMs: number, makeError: () => Error): void {
    if (this.size === 0) return;
    const isLate = ({ deadlineAtMs }: Proposal) => deadlineAtMs <= nowMs;
    const late = this.#release(this.#queued.filter(isLate));
    if (late.length > 0) this.#queued = this.#queued.filter((proposal) => !isLate(proposal));
    const lateSent = this.#sent.every(isLate) ? this.#takeSent() : [];
    if (late.length + lateSent.length === 0) return;
    const error = makeError();
    for (const proposal of [...lateSent, ...late]) this.#reject(proposal, error);
  }

  #takeSent(): Proposal[] {
    this.#batch = this.#unstamped = null;
    return this.#release(this.#sent.splice(0));
  }

  #release(proposals: Proposal[]): Proposal[] {
    for (const { command } of proposals) this.byteLength -= sizeOf(command);
    assert(this.byteLength >= 0, "A command has left the queue twice");
    return proposals;
  }

  #reject({ reject }: Proposal, error: unknown): void {
    this.failedCount++;
    reject(error);
  }
}

function sizeOf({ body, subject }: WaitingCommand): number {
  return body.length + COMMAND_OVERHEAD_BYTES + (subject ? stampBytesMax(subject) : 0);
}
