import { assert } from "@std/assert";
import { ResponseHeader } from "../../src/proto/header.ts";
import {
  Compare,
  Event,
  KeyValue,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RequestOp,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from "../../src/proto/kv.ts";
import { fullNameOf } from "./full_names.ts";
import { WatchResponse } from "../../src/proto/watch.ts";
import { LocalMember } from "../support/local_member.ts";

Deno.test("MessageSchema of a frequent message has a specialized codec", () => {
  for (const schema of [PutRequest, RangeRequest, Compare, RequestOp, TxnRequest]) {
    assert(schema.codec.merge !== undefined, fullNameOf(schema));
  }
  // Only a server has the encoders of responses.
  new LocalMember();
  const responses = [ResponseHeader, KeyValue, Event, PutResponse, RangeResponse, ResponseOp];
  for (const schema of [...responses, TxnResponse, WatchResponse]) {
    assert(schema.codec.write !== undefined, fullNameOf(schema));
  }
});
