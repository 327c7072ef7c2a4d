import { messageOf } from "../../../base/error_message.ts";
import { KvorumError } from "../../../client/errors.ts";
import type { Channel, ChannelHandler } from "../../../net/channel/channel.ts";
import * as ChannelCode from "../../../proto/multiplex/channel_code.ts";

/** A channel to a store's object, with the full access of the binding. It takes a call to open. */
export class BindingChannel implements Channel {
  readonly bufferedBytes = 0;
  readonly #dial: () => Promise<Channel>;
  #inner: Channel | null = null;
  #isClosed = false;

  constructor(dial: () => Promise<Channel>) {
    this.#dial = dial;
  }

  start(handler: ChannelHandler): void {
    this.#dial().then((inner) => {
      this.#inner = inner;
      if (this.#isClosed) inner.close(ChannelCode.Normal, "");
      inner.start(handler);
    }).catch((error) => {
      // This code makes the client fail its streams instead of dialling again.
      const isFinal = error instanceof KvorumError && !error.retryable;
      handler.onClose(isFinal ? ChannelCode.Forbidden : ChannelCode.Unavailable, messageOf(error));
    });
  }

  send(bytes: Uint8Array): void {
    // The platform may read the bytes after `send` has returned.
    this.#inner?.send(bytes.slice());
  }

  sendTextPing(): void {
    this.#inner?.sendTextPing?.();
  }

  close(code: number, reason: string): void {
    this.#isClosed = true;
    this.#inner?.close(code, reason);
  }
}
