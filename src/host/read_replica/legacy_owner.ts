/** Recognizes the data that a read replica of release 0.2.0 has stored. */
import { encodeUtf8 } from "../../base/utf8.ts";
import { encodeToBytes } from "../../proto/codec.ts";
import { FeedOpened } from "../../proto/feed.ts";
import { type OwnerOptions, selectionOf } from "./copy_owner.ts";

/** Returns the owner that 0.2.0 wrote. It names the selection and the user, and proves neither. */
export function legacyOwner(options: OwnerOptions): Uint8Array {
  const user = { key: encodeUtf8(options.user ?? ""), rangeEnd: new Uint8Array() };
  const spans = [...selectionOf(options), user];
  return encodeToBytes(FeedOpened, { spans, revision: 0, instances: [] });
}
