import { GrpcCode, RpcError } from "../../base/rpc_error.ts";

/** A body that is not a valid message of the expected type. */
export class MessageFault extends RpcError {
  override name = "MessageFault";

  constructor(message: string) {
    super(GrpcCode.INVALID_ARGUMENT, message);
  }
}
