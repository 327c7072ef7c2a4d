import { messageOf } from "../../base/error_message.ts";
import type { MemberId } from "../../base/ids.ts";
import type { Channel } from "../channel/channel.ts";
import { CloseCode, printableReason } from "./close_code.ts";
import { Handshake } from "./handshake.ts";
import { type Admit, refuseHello } from "./hello.ts";
import type { ConnectionOwner } from "./peer_connection.ts";

/**
 * Checks that a channel leads to a member, and closes it. The accepting side proves its identity
 * first, so the probe stops halfway through the handshake, and replaces no existing connection.
 *
 * @returns Why the member was not reached, or null.
 */
export async function probePeer(
  owner: ConnectionOwner,
  channel: Channel,
  id: MemberId,
  admit: Admit,
): Promise<string | null> {
  const { promise, resolve } = Promise.withResolvers<string | null>();
  const { helloTimeoutMs } = owner.timing;
  const timeout = () => resolve(`no hello within ${helloTimeoutMs} ms`);
  const timer = owner.clock.after(helloTimeoutMs, timeout);
  let handshake = null as Handshake | null;
  const check = async (started: Handshake): Promise<void> => {
    const hello = await started.receiveHello();
    if (hello === null) return;
    const mismatch = refuseHello(hello, owner.identity, id);
    if (mismatch !== null) return resolve(mismatch.reason);
    if (await started.receiveProof(hello)) resolve(admit(hello, true)?.reason ?? null);
  };
  channel.start({
    onOpen() {
      handshake = new Handshake(owner, id, (frame) => channel.send(frame));
      check(handshake).catch((error) => resolve(messageOf(error)));
    },
    onMessage(frame) {
      try {
        handshake?.onFrame(frame);
      } catch (error) {
        resolve(messageOf(error));
      }
    },
    onClose(code, reason) {
      if (code === CloseCode.WrongMember) resolve("another member responds there");
      else resolve(printableReason(reason) || `closed with ${code}`);
    },
  });
  const problem = await promise;
  timer.stop();
  handshake?.end();
  channel.close(CloseCode.Closing, "a peer has checked this member's URL");
  return problem;
}
