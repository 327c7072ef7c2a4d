/**
 * A _sign-in_ is a chain of tokens, each a renewal of the one before, that share an ID. Starting
 * one stores nothing. Ending one records its ID here, so that every member rejects the whole chain.
 */
import type { ByteReader } from "../../../base/byte_reader.ts";
import type { ByteWriter } from "../../../base/byte_writer.ts";
import { decodeUtf8, encodeUtf8 } from "../../../base/utf8.ts";
import { SIGN_IN_LOGINS_START } from "./local_logins.ts";

/** The IDs that are kept for each user. Any user can sign out, so they must be bounded. */
export const SIGN_OUTS_MAX = 100;

/** The content of a sign-in's tokens. */
export interface SignIn {
  /** The user's login. */
  readonly login: number;
  /** Greater than that of every sign-in that the user had ended before. */
  readonly id: number;
}

/** Whether a login stands for a sign-in. */
export function isSignIn(login: number): boolean {
  return login < SIGN_IN_LOGINS_START;
}

/**
 * The sign-ins that have ended.
 *
 * Safety: no ID is dropped for its age. A full list drops its lowest, and then counts every ID
 * below those that it holds as ended.
 */
export class SignOuts {
  /** By user name, in ascending order. */
  readonly #ids = new Map<string, number[]>();
  #count = 0;

  /** The number of sign-outs so far. */
  get count(): number {
    return this.#count;
  }

  /** Whether a user's sign-in has ended. */
  has(user: string, id: number): boolean {
    const ids = this.#ids.get(user) ?? [];
    return ids.includes(id) || ids.length === SIGN_OUTS_MAX && id < ids[0];
  }

  /** The highest ID that a user has ended, or 0. */
  highestOf(user: string): number {
    return this.#ids.get(user)?.at(-1) ?? 0;
  }

  /** Ends a sign-in that has not ended yet. */
  add(user: string, id: number): void {
    const ids = [...this.#ids.get(user) ?? [], id].sort((a, b) => a - b);
    this.#ids.set(user, ids.slice(-SIGN_OUTS_MAX));
    this.#count++;
  }

  /** Forgets a deleted user, whose tokens are all invalid. */
  forget(user: string): void {
    this.#ids.delete(user);
  }

  /** Writes nothing before the first sign-out, which requires `SIGN_OUT_LEVEL`. */
  snapshot(writer: ByteWriter): void {
    if (this.#count === 0) return;
    writer.varint(this.#count);
    writer.varint(this.#ids.size);
    for (const [user, ids] of this.#ids) {
      writer.bytes(encodeUtf8(user));
      writer.varint(ids.length);
      for (const id of ids) writer.varint(id);
    }
  }

  /** Replaces the table with what `snapshot` wrote, which must end the reader's bytes. */
  restore(reader: ByteReader): void {
    this.#ids.clear();
    this.#count = reader.remaining === 0 ? 0 : reader.varint();
    for (let users = this.#count === 0 ? 0 : reader.varint(); users > 0; users--) {
      const ids: number[] = [];
      this.#ids.set(decodeUtf8(reader.bytes()), ids);
      for (let left = reader.varint(); left > 0; left--) ids.push(reader.varint());
    }
  }
}
