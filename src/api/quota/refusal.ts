import { GrpcCode, RpcError } from "../../base/rpc_error.ts";

/** A bearer's write exceeds its allowance, or would use the store's reserve. */
export class SpaceRefusal extends RpcError {
  constructor(reason: string) {
    // Clients recognize a lack of space by the ending.
    super(GrpcCode.RESOURCE_EXHAUSTED, `kvorum: ${reason}: database space exceeded`);
  }
}
