/** Serves `RangeRequest.sample`, with which job workers look far into a queue for few bytes. */
import type { RequestOp, ResponseOp, TxnRequest, TxnResponse } from "../../proto/kv.ts";

/** Whether a transaction requests a sample. */
export function hasSamples({ success }: TxnRequest): boolean {
  return success.some(({ requestRange }) => requestRange?.sample !== undefined);
}

/**
 * Runs a transaction without its samples, so that the log has etcd's form, and applies them after.
 */
export async function withSamples(
  request: TxnRequest,
  run: (request: TxnRequest) => Promise<TxnResponse>,
): Promise<TxnResponse> {
  const response = await run({ ...request, success: request.success.map(withoutSample) });
  if (!response.succeeded) return response;
  const responses = response.responses.map((each, i) => sampleOf(each, request.success[i]));
  return { ...response, responses };
}

function withoutSample(operation: RequestOp): RequestOp {
  if (operation.requestRange === undefined) return operation;
  const { sample: _sample, ...requestRange } = operation.requestRange;
  return { requestRange };
}

function sampleOf(response: ResponseOp, operation: RequestOp | undefined): ResponseOp {
  const [range, sample] = [response.responseRange, operation?.requestRange?.sample];
  if (range === undefined || sample === undefined) return response;
  const indexes = new Set(sample.positions.map((position) => position % range.kvs.length));
  return { responseRange: { ...range, kvs: range.kvs.filter((_kv, i) => indexes.has(i)) } };
}
