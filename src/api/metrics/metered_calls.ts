/**
 * Counts and times calls above the protocols, so that they all appear under gRPC's metric names.
 */
import type { Clock } from "../../base/clock.ts";
import { GrpcCode } from "../../base/rpc_error.ts";
import { FEED } from "../../proto/feed.ts";
import type { CallContext } from "../call_context.ts";
import type { BidiStream, Served, ServedAs } from "../contract.ts";
import { toRpcError } from "../errors.ts";
import { ForwardingStream } from "../forwarding_stream.ts";
import { GrpcMetrics, methodLabels, type MethodMeter } from "./grpc_metrics.ts";
import { doublings, gauge, Histogram, type Metrics } from "./metric.ts";

/** A call that took longer than the threshold. Safety: it carries no key, value or token. */
export interface SlowCall {
  readonly method: string;
  readonly durationMs: number;
  /** The client's network address, or "". */
  readonly address: string;
  readonly code: GrpcCode;
}

/** Where slow calls are reported. */
export interface SlowCallLog {
  readonly thresholdMs: number;
  report(call: SlowCall): void;
}

/** Records the end of one call. */
export type EndCall = (code: GrpcCode) => void;

/** Wraps a backend's calls in their metrics. */
export class CallMeter {
  readonly #clock: Clock;
  readonly #slow: SlowCallLog | undefined;
  readonly #counts: GrpcMetrics;
  readonly #durations = new Histogram(
    "grpc_server_handling_seconds",
    "Time to handle a unary request on any protocol, in seconds.",
    doublings(0.0005, 15),
  );
  #feedCount = 0;

  constructor(metrics: Metrics, clock: Clock, slow?: SlowCallLog) {
    this.#clock = clock;
    this.#slow = slow;
    this.#counts = new GrpcMetrics(metrics);
    metrics.add(
      this.#durations,
      gauge("kvorum_read_replicas", "Read replicas following this server.", () => this.#feedCount),
    );
  }

  /** For gRPC, which counts its calls itself: only times them. */
  timed(served: readonly Served[]): Served[] {
    return served.map((one) => this.#wrap(one, null));
  }

  /** For the other protocols: counts and times calls. */
  counted(served: readonly Served[]): Served[] {
    return served.map((one) => this.#wrap(one, this.#counts.meterOf(one.rpc.name, one.shape)));
  }

  /** Returns a function that starts one call of a unary method outside the contract. */
  unary(name: string): (address: string) => EndCall {
    return this.#starter(name, this.#counts.meterOf(name, "unary"), true);
  }

  #starter(
    name: string,
    meter: MethodMeter | null,
    isTimed: boolean,
  ): (address: string) => EndCall {
    let durations: Pick<Histogram, "observe"> | undefined;
    return (address) => {
      meter?.started();
      const startMs = this.#clock.nowMs();
      return (code) => {
        meter?.ended(code);
        if (!isTimed) return;
        const durationMs = this.#clock.nowMs() - startMs;
        durations ??= this.#durations.series(methodLabels(name, "unary"));
        durations.observe(durationMs / 1_000);
        if (this.#slow !== undefined && durationMs >= this.#slow.thresholdMs) {
          this.#slow.report({ method: name, durationMs, address, code });
        }
      };
    };
  }

  #wrap(one: Served, meter: MethodMeter | null): Served {
    // Waiting for a lock or an election is not latency.
    const isTimed = one.shape === "unary" && one.rpc.waits !== true;
    const start = this.#starter(one.rpc.name, meter, isTimed);
    switch (one.shape) {
      case "bidiStream":
        return {
          ...one,
          serve: (context: CallContext) => this.#bidiStream(one, context, start("")),
        };
      case "serverStream":
        if (meter === null) return one;
        return {
          ...one,
          serve: (request: object, context: CallContext) =>
            untilEnd(() => one.serve(request, context), start),
        };
      default:
        return {
          ...one,
          serve(request: object, context: CallContext, encoded?: Uint8Array) {
            const end = start(context.remote?.address ?? "");
            try {
              const response = one.serve(request, context, encoded);
              // Not chained: the protocol handles the rejection, and does not wait for the meter.
              response.then(() => end(GrpcCode.OK), (error) => end(toRpcError(error).code));
              return response;
            } catch (error) {
              end(toRpcError(error).code);
              throw error;
            }
          },
        };
    }
  }

  #bidiStream(
    { rpc, serve }: ServedAs<"bidiStream">,
    context: CallContext,
    end: EndCall,
  ): BidiStream<object, object> {
    let stream: BidiStream<object, object>;
    try {
      stream = serve(context);
    } catch (error) {
      end(toRpcError(error).code);
      throw error;
    }
    const feeds = Number(rpc === FEED.Follow);
    this.#feedCount += feeds;
    return new MeteredStream(stream, () => {
      this.#feedCount -= feeds;
      end(stream.failure?.code ?? GrpcCode.CANCELLED);
    });
  }
}

async function* untilEnd(
  open: () => AsyncIterable<object>,
  start: (address: string) => EndCall,
): AsyncGenerator<object> {
  const end = start("");
  let code: GrpcCode = GrpcCode.CANCELLED;
  try {
    yield* open();
    code = GrpcCode.OK;
  } catch (error) {
    code = toRpcError(error).code;
    throw error;
  } finally {
    end(code);
  }
}

/**
 * Calls `onEnd` once, when the protocol ends the stream. Every protocol does so, whichever side
 * closed it.
 */
class MeteredStream extends ForwardingStream<object, object> {
  #onEnd: (() => void) | null;

  constructor(inner: BidiStream<object, object>, onEnd: () => void) {
    super(inner);
    this.#onEnd = onEnd;
  }

  override end(failure?: BidiStream<object, object>["failure"]): void {
    super.end(failure);
    this.#onEnd?.();
    this.#onEnd = null;
  }
}
