import type { KeyValue, KvorumClient } from "../../client/mod.ts";
import type { Principal } from "../session/session.ts";
import type { Route } from "../ui/route.ts";
import type { ExpiryChoice } from "./expiry_field.tsx";
import type { Search } from "./key_listing.ts";
import type { ValueFormat } from "./value_format.ts";

/** An unsaved edit. */
export interface Draft {
  /** The version that the user started from, or null for a new key. */
  readonly base: KeyValue | null;
  readonly text: string;
  readonly format: ValueFormat;
  /** False if the user has changed only the expiry, so that a save keeps the exact bytes. */
  readonly isEdited: boolean;
  readonly expiry: ExpiryChoice;
  /**
   * The value before the JSON view indented it, if it had one line. A save restores its spaces.
   */
  readonly oneLine: string | null;
  /** The saves of this edit that got no response. The store may still apply one of them. */
  readonly unconfirmed: readonly SentSave[];
}

/** A save that was sent to the store. */
export interface SentSave {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The state of the form at that time. */
  readonly draft: Pick<Draft, "text" | "format" | "expiry">;
}

/** What the parts of the Keys page share. */
export interface KeyContext {
  readonly client: KvorumClient;
  readonly principal: Principal;
  /** The folder at the top of the tree. */
  readonly prefix: Uint8Array;
  readonly separator: Uint8Array;
  /** The active search, or null. */
  readonly search: Search | null;
  /** The key that is open, or null. */
  readonly selected: Uint8Array | null;
  /** Unsaved edits by key text. They last until a sign-out or a change of user. */
  readonly drafts: Map<string, Draft>;
  /** Increases when the lists must be reloaded. */
  readonly generation: number;
  /**
   * Reloads the lists, and shows a message about what was done. `next` are parameters to change.
   */
  readonly onChanged: (message: string, next?: Route["params"]) => void;
  /** Starts the search again, because keys have new names. */
  readonly onMoved: () => void;
  /** The link to this page with some parameters changed. */
  readonly hrefWith: (params: Route["params"]) => string;
}
