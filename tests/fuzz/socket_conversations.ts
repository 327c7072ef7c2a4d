import fc from "../support/packages/fast_check.ts";
import { ByteWriter } from "../../src/base/byte_writer.ts";
import { concatBytes } from "../../src/base/bytes.ts";
import { crc32 } from "../../src/base/crc32.ts";
import type { ClusterId, MemberId } from "../../src/base/ids.ts";
import type { Prng } from "../../src/base/prng.ts";
import {
  writeCallHead,
  writeCancel,
  writeCredit,
  writeOpenHead,
} from "../../src/proto/multiplex/frame.ts";
import { writeClientHello } from "../../src/proto/multiplex/hello.ts";
import { MULTIPLEX_PATH } from "../../src/proto/multiplex/numbers.ts";
import { numberOf } from "../proto/multiplex/items.ts";
import { beginFrame as beginPeerFrame, endFrame, FrameKind } from "../../src/net/peer/frame.ts";
import { encodeHello, NONCE_BYTES, PEER_PATH } from "../../src/net/peer/hello.ts";
import { encodeMessagesFrame } from "../../src/net/peer/peer_codec.ts";
import { ascii } from "../net/http2/raw_client.ts";
import { anyMessage, FROM, storageIdentityOf, TO } from "../net/peer/messages.ts";
import { type Conversation, type Corrupt, pick, randomBytes } from "./conversation.ts";
import { sampleRequest } from "./requests.ts";

const WATCH = "/etcdserverpb.Watch/Watch";

function upgrade(path: string): Uint8Array {
  return ascii(
    `GET ${path} HTTP/1.1\r\nhost: kvorum.test\r\nupgrade: websocket\r\n` +
      "connection: Upgrade\r\nsec-websocket-version: 13\r\n" +
      "sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
  );
}

/** A masked WebSocket frame (RFC 6455 §5.2), occasionally invalid. */
function socketFrame(prng: Prng, payload: Uint8Array): Uint8Array {
  const opcode = prng.chance(0.95) ? 2 : prng.between(0, 16);
  const hasFalseLength = prng.chance(0.02);
  const header = new Uint8Array(14);
  const view = new DataView(header.buffer);
  header[0] = (prng.chance(0.97) ? 0x80 : 0) | opcode;
  header[1] = 0x80 | 127;
  view.setBigUint64(
    2,
    hasFalseLength ? pick(prng, [2n ** 31n, 2n ** 62n, 70n]) : BigInt(payload.length),
  );
  // The mask is zero, so the payload is unchanged.
  return concatBytes([header, payload]);
}

/** The multiplexed protocol: a hello, then frames with calls, streams, credit and cancels. */
export function multiplexConversation(prng: Prng, corrupt: Corrupt): Uint8Array[] {
  const pieces = [upgrade(MULTIPLEX_PATH)];
  const send = (write: (writer: ByteWriter) => void) => {
    const writer = new ByteWriter();
    write(writer);
    const flags = prng.chance(0.9) ? prng.between(0, 4) : prng.between(0, 256);
    pieces.push(
      socketFrame(prng, concatBytes([Uint8Array.of(flags & ~1), corrupt(writer.view())])),
    );
  };
  const client = BigInt(1 + prng.between(0, 2 ** 31));
  send((writer) => writeClientHello({ version: 1, client }, writer));
  for (let frames = prng.between(1, 4), id = 1; frames > 0; frames--) {
    send((writer) => {
      for (let items = prng.between(1, 6); items > 0; items--, id++) {
        const request = sampleRequest(prng);
        const method = numberOf(request.method) ?? prng.between(0, 256);
        if (request.method === WATCH) {
          writeOpenHead(id, method, false, 500, writer);
        } else {
          writeCallHead(id, method, prng.chance(0.3) ? id : 0, prng.between(0, 90), false, writer);
        }
        writer.bytes(corrupt(request.bytes));
        if (prng.chance(0.2)) writeCredit(id, 1_000, writer);
        if (prng.chance(0.2)) writeCancel(id, writer);
      }
    });
  }
  return pieces;
}

/** The IDs of the member behind the peer port. */
export interface PeerAddress {
  readonly clusterId: ClusterId;
  readonly memberId: MemberId;
}

/** A sample of peer messages, varied enough to cover every length field. */
const MESSAGES = await fc.sample(anyMessage, { numRuns: 300, seed: 1 });

/**
 * The peer protocol as spoken by a non-member who cannot authenticate. See `hostile_messages.ts`
 * for hostile members.
 */
export function peerConversation({ clusterId, memberId }: PeerAddress): Conversation {
  return (prng, corrupt) => {
    const from = BigInt(1 + prng.between(0, 2 ** 31));
    const identity = { clusterId, memberId: from, storageIdentity: storageIdentityOf(from) };
    const resum = (frame: Uint8Array): Uint8Array => {
      const rest = corrupt(frame.slice(4));
      const sum = new ByteWriter();
      sum.uint32(crc32(rest));
      return concatBytes([sum.view(), rest]);
    };
    const ping = new ByteWriter();
    beginPeerFrame(ping, FrameKind.Ping);
    const pieces = [upgrade(PEER_PATH)];
    pieces.push(
      socketFrame(prng, resum(encodeHello(identity, memberId, randomBytes(prng, NONCE_BYTES)))),
    );
    if (prng.chance(0.7)) pieces.push(socketFrame(prng, endFrame(ping)));
    for (let left = prng.between(0, 4); left > 0; left--) {
      const messages = Array.from({ length: prng.between(0, 4) }, () => pick(prng, MESSAGES));
      pieces.push(socketFrame(prng, resum(encodeMessagesFrame(FROM, TO, messages))));
    }
    return pieces;
  };
}
