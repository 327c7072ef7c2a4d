import type { Clock } from "../../../src/base/clock.ts";
import type { MemberId } from "../../../src/base/ids.ts";
import { GrpcCode } from "../../../src/base/rpc_error.ts";
import type { Channel, ChannelHandler } from "../../../src/net/channel/channel.ts";
import type { ConnectionStatus } from "../../../src/client/transport/connection_status.ts";
import { KvorumError, OutcomeUnknownError } from "../../../src/client/errors.ts";
import { TokenRejectedError } from "../../../src/client/transport/login.ts";
import {
  CHECK_MS,
  EXTRA_CREDIT_BYTES,
  FAILOVER_INTERVAL_MS,
  IDLE_PING_MS,
  PING_MS,
  RESPONSE_TIMEOUT_MS,
  RETRY,
  SHORT_LEASE_SILENCE_MS,
} from "../../../src/client/limits.ts";
import { SHORT_LEASE_TOLERANCE } from "../../../src/client/transport/better_server.ts";
import { LOGIN } from "../../../src/client/transport/login.ts";
import type {
  CallOptions,
  ClientStream,
  ClientTransport,
} from "../../../src/client/transport/transport.ts";
import { create } from "../../../src/proto/codec.ts";
import { KV, RangeRequest } from "../../../src/proto/kv.ts";
import type { Relayed, ServerItem } from "../../../src/proto/multiplex/frame.ts";
import { decodeRequests, decodeResponses } from "../../../src/proto/multiplex/frame.ts";
import { decodeServerHello, type ServerHello } from "../../../src/proto/multiplex/hello.ts";
import { FrameAssembler, isPong } from "../../../src/proto/multiplex/parts.ts";
import type { Rpc } from "../../../src/proto/rpc.ts";
import type { WatchRequest, WatchResponse } from "../../../src/proto/watch.ts";
import type { Verdict } from "../verdict.ts";
import { WatchProgress } from "./watch_progress.ts";

/** Larger than any frame in a simulation. */
const FRAME_BYTES_MAX = 2 ** 30;
/** Most dials a client may make per second, however many servers are down. */
const DIALS_MAX = 25;
/** Twice the number of concurrent streams that any workload needs. */
const STREAMS_MAX = 8;
/** Tolerance around a deadline, for clock drift and delivery. */
const SLACK_MS = 100;

/** Errors that a failover would not fix. */
const EVERYWHERE = /(leader changed|too many requests)$/;

/** Error codes of a call that received no response. */
const NO_RESPONSE_CODES: ReadonlySet<string> = new Set(["UNAVAILABLE", "DEADLINE_EXCEEDED"]);

/** For each status event, the resulting state and the events that may precede it. */
const STATUS_TRANSITIONS: Readonly<
  Record<string, { readonly state: string; readonly after: string[] }>
> = {
  connected: { state: "connected", after: ["connecting", "lost"] },
  moved: { state: "connected", after: ["connected", "moved"] },
  lost: { state: "lost", after: ["connecting", "connected", "moved"] },
  closed: { state: "closed", after: ["connecting", "connected", "moved", "lost"] },
};

/** Call counts for one RPC method. */
interface CallCounts {
  begun: number;
  underWay: number;
  /** Attempts sent to a server, and attempts a server rejected. */
  sent: number;
  refused: number;
}

/**
 * Checks the client guarantees that responses do not show:
 * - A call ends by its deadline and is retried until then.
 * - A failed write reports whether it may have been applied.
 * - The client sends no duplicate call and respects the server's limits.
 * - The client neither reconnects nor pings without need. It opens a second connection only beside
 *   a delayed or silent server, and only logs in on it until it has moved.
 */
export class ClientContract {
  readonly #clientName: string;
  readonly #clock: Clock;
  readonly #verdict: Verdict;
  readonly #isInSteadyState: () => boolean;
  readonly #dialsMs: number[] = [];
  /** The latest connection, after the one that was still open when the client dialled it. */
  #channels: ClientChannel[] = [];
  readonly #counts = new Map<number, CallCounts>();
  readonly #progress = new WatchProgress();
  #isClosed = false;
  /** Time of the last failover from an unavailable server. */
  #leftMs = -Infinity;
  /** Number of pending stream reads. */
  #waitingCount = 0;

  constructor(clientName: string, clock: Clock, verdict: Verdict, isInSteadyState: () => boolean) {
    this.#clientName = clientName;
    this.#clock = clock;
    this.#verdict = verdict;
    this.#isInSteadyState = isInSteadyState;
  }

  /** The connection that carries the client's calls, or did so last. */
  get #last(): ClientChannel | null {
    return this.#channels.find(({ isOver }) => !isOver) ?? this.#channels[0] ?? null;
  }

  /** The connected server, or null. */
  get server(): MemberId | null {
    return this.#last?.isOver === false ? this.#last.server : null;
  }

  /** Number of streams open on the wire. */
  get streamCount(): number {
    return this.#last?.isOver === false ? this.#last.streamCount : 0;
  }

  /** Number of calls made to a method. */
  callCountOf({ number }: Pick<Rpc, "number">): number {
    return this.#countsOf(number).begun;
  }

  /** Number of pending calls and stream reads. */
  get waitingCount(): number {
    return this.#counts.values().reduce((sum, { underWay }) => sum + underWay, this.#waitingCount);
  }

  /** Checks a dial and wraps its channel for observation. */
  dialling(channel: Channel): Channel {
    const nowMs = this.#clock.nowMs();
    const open = this.#channels.filter(({ isOver }) => !isOver);
    // Beside its own connection, a search may keep one handshake while it begins the next.
    const hasHandshake = open.length === 2 && open[1].server === null;
    if (open.length > 1 && !hasHandshake) this.#report("has three connections");
    if (open[0]?.isSuspect === false) this.#report("has two connections");
    // An idle client may notice a lost connection much later.
    const wasHealthy = this.#last !== null && nowMs - this.#last.receivedMs <= 2 * PING_MS;
    if (wasHealthy && this.#isInSteadyState()) this.#report("reconnects in steady state");
    if (this.#dialsMs.push(nowMs) > DIALS_MAX) {
      const forMs = nowMs - (this.#dialsMs.shift() as number);
      if (forMs < 1_000) this.#report(`connects ${DIALS_MAX} times within ${forMs} ms`);
    }
    const isClosed = () => this.#isClosed;
    const observed: ClientChannel = new ClientChannel(channel, this.#clock, {
      get isClosed() {
        return isClosed();
      },
      onCall: (method) => {
        if (open[0]?.isOver === false && method !== LOGIN.number) {
          this.#report("makes calls on two connections");
        }
        this.#countsOf(method).sent++;
      },
      onRefused: (method) => this.#countsOf(method).refused++,
      onFault: (what) => this.#report(what),
      onLeft: () => {
        const leftMs = this.#clock.nowMs();
        if (leftMs - this.#leftMs < FAILOVER_INTERVAL_MS) {
          this.#report("leaves one server after another");
        }
        this.#leftMs = leftMs;
      },
    });
    this.#channels = [...open, observed];
    return observed;
  }

  #countsOf(method: number): CallCounts {
    let counts = this.#counts.get(method);
    if (counts === undefined) {
      this.#counts.set(method, counts = { begun: 0, underWay: 0, sent: 0, refused: 0 });
    }
    return counts;
  }

  /** Wraps a transport to observe every call. */
  heldBy(transport: ClientTransport): ClientTransport {
    const call = <Q extends object, A extends object, R>(
      method: Rpc<Q, A>,
      request: Q,
      toResult: (response: A) => R,
      options: CallOptions,
    ): Promise<R> => {
      const deadlineAtMs = this.#clock.nowMs() + options.deadlineMs;
      const counts = this.#countsOf(method.number);
      const before = { ...counts };
      counts.begun++;
      counts.underWay++;
      const response = transport.call(method, request, toResult, options);
      const settled = (error: unknown) => {
        counts.underWay--;
        // An aborted call rejects with the caller's own reason.
        const failure = options.signal?.aborted ? null : error;
        this.#settled(method, deadlineAtMs, failure);
        if (!(failure instanceof KvorumError)) return;
        const retry = method.onlyReads?.(request) ? "always" : method.retry;
        this.#checkOutcome({ path: method.path, retry }, before, counts, failure);
      };
      response.then(() => settled(null), settled);
      return response;
    };
    const open = <Q extends object, A extends object>(
      method: Rpc<Q, A>,
      request: Q,
      relayed?: Relayed,
    ): ClientStream<A, Q> => {
      const counts = this.#countsOf(method.number);
      const { sent } = counts;
      const watch = (request as WatchRequest).createRequest;
      const fault = watch && this.#progress.opened(watch);
      if (fault) this.#report(fault);
      const stream = transport.open(method, request, relayed);
      const next = stream.next.bind(stream);
      stream.next = () => {
        const message = next();
        this.#waitingCount++;
        message.then((response) => {
          this.#waitingCount--;
          if (watch && response !== null) this.#progress.received(watch, response as WatchResponse);
        }, ({ code }) => {
          this.#waitingCount--;
          if (this.#last === null || code !== "UNAVAILABLE" || counts.sent > sent) return;
          this.#report(`cancels a stream of ${method.path} that it never opened`);
        });
        return message;
      };
      return stream;
    };
    const { status } = transport;
    if (status !== undefined) this.#listenTo(status);
    // A call made from the `closed` listener must not reopen the client.
    status?.addEventListener("closed", () => {
      this.#isClosed = true;
      call(KV.Range, create(RangeRequest), () => {}, { deadlineMs: 1 }).then(
        () => this.#report("gets a response after closing"),
        ({ code }) => code === "CANCELLED" || this.#report(`fails with ${code} after closing`),
      );
    });
    // The regression seeds were recorded without a fence.
    const host = { ...transport.host, fence: () => null };
    return { call, open, status, host, close: () => transport.close() };
  }

  /** Checks that each status change fires exactly one event. */
  #listenTo(status: ConnectionStatus): void {
    let last = "connecting";
    let address = "";
    for (const [type, { state, after }] of Object.entries(STATUS_TRANSITIONS)) {
      status.addEventListener(type, () => {
        if (status.state !== state || !after.includes(last)) {
          this.#report(`emits "${type}" after "${last}", and is ${status.state}`);
        }
        last = type;
        const isElsewhere = status.address !== address;
        if (type === "moved" ? !isElsewhere : type !== "connected" && isElsewhere) {
          this.#report(`emits "${type}", and is at "${status.address}" after "${address}"`);
        }
        ({ address } = status);
        this.#checkStatus(status, type === "connected");
      });
    }
  }

  /** Checks the status fields after a change. */
  #checkStatus({ state, address, sinceMs, reason }: ConnectionStatus, isNew: boolean): void {
    const nowMs = this.#clock.wallMs();
    if (sinceMs > nowMs || isNew && sinceMs < nowMs) {
      this.#report(`is ${state} since ${sinceMs - nowMs} ms from now`);
    }
    if (state === "connected" && (address === "" || !reason.startsWith(address))) {
      this.#report(`is connected to "${address}", but reports: ${reason}`);
    }
    if (state === "lost" && reason.startsWith("no server")) {
      this.#report(`is disconnected without a valid reason: ${reason}`);
    }
  }

  #settled(
    { path, retry }: Pick<Rpc, "path" | "retry">,
    deadlineAtMs: number,
    error: unknown,
  ): void {
    const leftMs = deadlineAtMs - this.#clock.nowMs();
    if (leftMs < -CHECK_MS - SLACK_MS) this.#report(`waits ${-leftMs} ms too long at ${path}`);
    const cause = error instanceof OutcomeUnknownError ? error.cause : error;
    const isEarly = leftMs > RETRY.maxMs + SLACK_MS && retry !== "never" &&
      !(cause instanceof TokenRejectedError);
    if (
      isEarly && cause instanceof KvorumError && (cause.retryable || cause.code === "UNAVAILABLE")
    ) {
      this.#report(`times out ${path} ${leftMs} ms early: ${cause.message}`);
    }
  }

  /** Checks that an error is an `OutcomeUnknownError` whenever the write may have been applied. */
  #checkOutcome(
    { path, retry }: Pick<Rpc, "path" | "retry">,
    before: CallCounts,
    counts: CallCounts,
    error: KvorumError,
  ): void {
    const isOpen = error instanceof OutcomeUnknownError;
    if (retry === "always") {
      if (isOpen) this.#report(`reports an unknown outcome for the read ${path}`);
      return;
    }
    // Attempts can only be attributed to a call that ran alone, and are not visible over HTTP.
    const isAlone = before.underWay === 0 && counts.begun === before.begun + 1;
    const isSent = isAlone && counts.sent > before.sent && counts.refused === before.refused;
    if (isSent && !isOpen && NO_RESPONSE_CODES.has(error.code)) {
      this.#report(`reports ${path} as failed, though it may have been applied`);
    }
  }

  #report(what: string): void {
    this.#verdict.report("client", `${this.#clientName} ${what}`);
  }
}

interface ClientObserver {
  /** The client sent a call or opened a stream. */
  onCall(method: number): void;
  /** The server rejected a call. */
  onRefused(method: number): void;
  onFault(what: string): void;
  /** The client failed over because its server was unavailable. */
  onLeft(): void;
  readonly isClosed: boolean;
}

/** Decodes and checks the traffic on a client's connection. */
class ClientChannel implements Channel {
  isOver = false;
  readonly #channel: Channel;
  readonly #clock: Clock;
  readonly #observer: ClientObserver;
  readonly #sent = new FrameAssembler(FRAME_BYTES_MAX);
  readonly #incoming = new FrameAssembler(FRAME_BYTES_MAX);
  /** Reassembles the messages that arrive in parts, by stream. */
  readonly #parts = new Map<number, FrameAssembler>();
  #hello: ServerHello | null = null;
  /** Calls in flight, by ID. */
  readonly #inFlight = new Map<number, { readonly method: number; readonly bytes: number }>();
  #inFlightBytes = 0;
  /** The calls that have ended since the last frame. A cancel may already be in the next one. */
  readonly #justEnded = new Set<number>();
  /** Open streams, with the received bytes not yet returned as credit. */
  readonly #streams = new Map<number, number>();
  /** The streams that have added their extra credit. */
  readonly #grown = new Set<number>();
  /** Time of the last request or ping. */
  #sentMs = 0;
  #hasSentFirstFrame = false;
  #hasCalled = false;
  /** Time of the last message from the server. */
  receivedMs: number;
  /** When the server first reported being unavailable, and when a failover became due. */
  #refusedMs: number | null = null;
  #leavesMs: number | null = null;
  /** Time of the last error caused by an election, and of the last one with another cause. */
  #electionErrorMs = -1;
  #otherErrorMs = -1;
  /** Time of the last error other than UNAVAILABLE. */
  #availableErrorMs = -1;
  #unavailableMs = -Infinity;
  /** The delay that the server has last reported, and the time of a ping without a response. */
  #delayMs = 0;
  #pingedMs = Infinity;

  constructor(channel: Channel, clock: Clock, observer: ClientObserver) {
    this.#channel = channel;
    this.#clock = clock;
    this.#observer = observer;
    this.receivedMs = clock.nowMs();
  }

  get server(): MemberId | null {
    return this.#hello?.memberId ?? null;
  }

  get streamCount(): number {
    return this.#streams.size;
  }

  /** Whether the client has a reason to look for a better server. */
  get isSuspect(): boolean {
    const nowMs = this.#clock.nowMs();
    return this.#delayMs >= SHORT_LEASE_TOLERANCE.delayMs ||
      nowMs - this.#pingedMs >= SHORT_LEASE_SILENCE_MS ||
      nowMs - this.#unavailableMs <= RESPONSE_TIMEOUT_MS;
  }

  get bufferedBytes(): number {
    return this.#channel.bufferedBytes;
  }

  start(handler: ChannelHandler): void {
    this.#channel.start({
      onOpen: () => handler.onOpen(),
      onMessage: (bytes) => {
        this.#onServerMessage(bytes);
        handler.onMessage(bytes);
      },
      onClose: (code, reason) => {
        this.isOver = true;
        handler.onClose(code, reason);
      },
    });
  }

  #report(what: string): void {
    this.#observer.onFault(what);
  }

  #onServerMessage(message: Uint8Array): void {
    this.receivedMs = this.#clock.nowMs();
    this.#pingedMs = Infinity;
    const frame = this.#incoming.take(message.slice());
    if (frame === null || frame.length === 0) return;
    if (this.#hello === null) {
      this.#hello = decodeServerHello(frame);
      this.#delayMs = this.#hello.delay?.currentMs ?? 0;
      return;
    }
    for (const item of decodeResponses(frame).flatMap((item) => this.#whole(item))) {
      const { id, type } = item;
      if (type === "delay") this.#delayMs = item.delay.currentMs;
      const pending = this.#inFlight.get(id);
      this.#inFlightBytes -= pending?.bytes ?? 0;
      if (type === "error" && pending !== undefined) this.#observer.onRefused(pending.method);
      if (type === "error" && pending?.method !== LOGIN.number) {
        if (item.message.endsWith("leader changed")) this.#electionErrorMs = this.receivedMs;
        else this.#otherErrorMs = this.receivedMs;
        if (item.code !== GrpcCode.UNAVAILABLE) this.#availableErrorMs = this.receivedMs;
        else this.#unavailableMs = this.receivedMs;
        // Only streams count: the caller of a unary call may have stopped waiting.
        if (this.#streams.has(id)) this.#refused(item);
      }
      if (this.#inFlight.delete(id)) this.#justEnded.add(id);
      const waiting = this.#streams.get(id);
      if (type === "message" && waiting !== undefined) {
        this.#streams.set(id, waiting + item.body.length);
      } else this.#streams.delete(id);
    }
  }

  /** The items that a received one completes. */
  #whole(item: ServerItem): ServerItem[] {
    if (item.type !== "part") return [item];
    const parts = this.#parts.get(item.id) ?? new FrameAssembler(FRAME_BYTES_MAX);
    this.#parts.set(item.id, parts);
    const frame = parts.take(item.body);
    return frame === null ? [] : decodeResponses(frame);
  }

  /** Checks that the client leaves an unavailable server, unless it has just failed over. */
  #refused({ code, message }: { readonly code: number; readonly message: string }): void {
    const nowMs = this.#clock.nowMs();
    if (code !== GrpcCode.UNAVAILABLE && !message.endsWith("learner")) return;
    if (EVERYWHERE.test(message)) return;
    this.#refusedMs ??= nowMs;
    if (nowMs > this.#refusedMs + FAILOVER_INTERVAL_MS) this.#leavesMs ??= nowMs;
    if (nowMs > (this.#leavesMs ?? nowMs)) {
      this.#report(`stays with an unavailable server: ${message}`);
    }
  }

  send(message: Uint8Array): void {
    const frame = this.#sent.take(message.slice());
    if (frame !== null && !this.#hasSentFirstFrame) this.#hasSentFirstFrame = true;
    else if (frame !== null && frame.length > 0) this.#look(frame);
    else if (frame !== null && FrameAssembler.requestsEcho(message)) this.#ping();
    if (frame !== null && !isPong(message, frame)) this.#sentMs = this.#clock.nowMs();
    this.#channel.send(message);
  }

  #ping(): void {
    this.#pingedMs = this.#clock.nowMs();
    // The server's idle timeout needs this ping, however recent the last response is.
    if (this.#clock.nowMs() - this.#sentMs > this.#hello!.idleMs / 2) return;
    const quietMs = this.#clock.nowMs() - this.receivedMs;
    const report = () => this.#report(`pings a server that responded ${quietMs} ms ago`);
    if (quietMs < PING_MS) report();
    else if (quietMs < IDLE_PING_MS && !this.#isAwaiting) {
      // A request made in this turn is only sent at the end of the turn.
      this.#clock.defer(() => this.#isAwaiting || report());
    }
  }

  /** Before login, calls may be queued that are not yet visible on the wire. */
  get #isAwaiting(): boolean {
    return !this.#hasCalled || this.#inFlight.size + this.#streams.size > 0;
  }

  #look(frame: Uint8Array): void {
    const { callsMax = 0, callBytesMax = 0 } = this.#hello ?? {};
    for (const item of decodeRequests(frame)) {
      const { id, type } = item;
      if (type === "follow delay" || type === "cancel" && this.#justEnded.has(id)) continue;
      this.#hasCalled = true;
      if (type === "call") {
        if (this.#inFlight.has(id)) this.#report(`sends a duplicate call to method ${item.method}`);
        if (this.#inFlight.size >= callsMax || this.#inFlightBytes >= callBytesMax) {
          this.#report(`exceeds the server limits: ${this.#inFlight.size} calls`);
        }
        this.#inFlight.set(id, { method: item.method, bytes: item.body.length });
        this.#observer.onCall(item.method);
        this.#inFlightBytes += item.body.length;
      } else if (type === "open") {
        if (this.#streams.has(id)) this.#report(`opens stream ${id} twice`);
        this.#streams.set(id, 0);
        this.#observer.onCall(item.method);
        const { size } = this.#streams;
        if (size > STREAMS_MAX) this.#report(`has ${size} streams open, more than it uses`);
      } else if (type === "credit" && item.bytes === EXTRA_CREDIT_BYTES && !this.#grown.has(id)) {
        this.#grown.add(id);
      } else if (type === "credit") {
        const leftBytes = (this.#streams.get(id) ?? 0) - item.bytes;
        if (leftBytes < 0) this.#report(`returns unearned credit on stream ${id}`);
        this.#streams.set(id, leftBytes);
      } else if (!this.#streams.has(id) && !this.#inFlight.has(id)) {
        this.#report(`sends on stream ${id}, which is not open`);
      } else if (type === "cancel") this.#streams.delete(id);
    }
    this.#justEnded.clear();
  }

  close(code: number, reason: string): void {
    const nowMs = this.#clock.nowMs();
    if (this.#electionErrorMs === nowMs && this.#otherErrorMs < nowMs && !this.#observer.isClosed) {
      this.#report("leaves its server because of an election");
    }
    const cannotServe = this.#otherErrorMs === nowMs && this.#availableErrorMs < nowMs;
    if (cannotServe && !this.#observer.isClosed) this.#observer.onLeft();
    this.isOver = true;
    this.#channel.close(code, reason);
  }
}
