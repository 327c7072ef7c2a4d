import { dropOldest } from "../../base/maps.ts";
import { encodeUtf8 } from "../../base/utf8.ts";
import { hmac } from "../../base/sha256.ts";
import { timingSafeEqual } from "./timing_safe_equal.ts";
import type { Backend } from "../../backend/backend.ts";
import type { Tokens, VerifiedUser } from "./tokens.ts";

/** The lifetime of an unused token: etcd's `--auth-token-ttl`. */
export const TOKEN_SECONDS = 300;
/** Verified tokens that are cached; the oldest is evicted first. */
const KNOWN_TOKENS_MAX = 16_384;
/** A signature has 16 letters, like etcd's simple tokens: 91 bits. */
const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const SIGNATURE_LETTERS = 16;
const TOKEN = /^([a-zA-Z]{16})\.(\d{1,16})(\d{10})(\.\d{1,16})?$/;

interface KnownToken {
  readonly login: number;
  readonly signInId: number | null;
  expiresAtMs: number;
}

/**
 * The default token format, which looks like etcd's simple tokens: letters, a dot and a number.
 *
 * A token holds a login and its issue time, signed with a secret that all members share. Any member
 * therefore accepts any token, even after a restart, and no token is stored.
 *
 * A token expires when the member that checks it has not seen it used for the TTL. It also ends
 * when the password changes, the user is deleted or authentication is disabled.
 *
 * The token of a sign-in ends with another dot and the sign-in's ID, which its renewals keep.
 */
export class SignedTokens implements Tokens {
  readonly hasSignIns = true;
  readonly #backend: Backend;
  readonly #tokenSeconds: number;
  readonly #known = new Map<string, KnownToken>();
  #secret: Uint8Array;
  /** The time cached for the current event loop turn, or null. */
  #turnMs: number | null = null;

  constructor(backend: Backend, tokenSeconds: number = TOKEN_SECONDS) {
    this.#backend = backend;
    this.#tokenSeconds = tokenSeconds;
    this.#secret = backend.machine.auth.tokenSecret;
  }

  /** Issues a token. The cluster must already have a token secret. */
  issue({ login }: VerifiedUser): string {
    const seconds = this.#nowSeconds.toFixed().padStart(10, "0");
    const signIn = this.#backend.machine.auth.signInOf(login);
    const text = signIn === null ? `${login}${seconds}` : `${signIn.login}${seconds}.${signIn.id}`;
    return `${this.#sign(text)}.${text}`;
  }

  renew(_token: string, user: VerifiedUser): string {
    return this.issue(user);
  }

  loginOf(token: string, acceptsExpired = false): number | null {
    const { auth } = this.#backend.machine;
    if (this.#secret !== auth.tokenSecret) {
      this.#secret = auth.tokenSecret;
      this.#known.clear();
    }
    const nowMs = this.#turnMs ?? this.#beginTurn();
    const known = this.#known.get(token) ?? this.#read(token, nowMs);
    if (known === null) return null;
    if (known.expiresAtMs >= nowMs) known.expiresAtMs = nowMs + this.#tokenSeconds * 1_000;
    else if (!acceptsExpired) return null;
    const id = known.signInId;
    const login = id === null ? known.login : auth.signInLoginOf({ login: known.login, id });
    return typeof auth.rightsOf(login) === "string" ? null : login;
  }

  /** Caches the time for one turn: reading the clock costs as much as the rest of the check. */
  #beginTurn(): number {
    const { clock } = this.#backend;
    clock.defer(() => {
      this.#turnMs = null;
    });
    return this.#turnMs = clock.nowMs();
  }

  #read(token: string, nowMs: number): KnownToken | null {
    const match = TOKEN.exec(token);
    if (match === null || this.#secret.length === 0) return null;
    const [, signature, login, seconds, signIn = ""] = match;
    if (!timingSafeEqual(signature, this.#sign(`${login}${seconds}${signIn}`))) return null;
    const leftSeconds = Number(seconds) + this.#tokenSeconds - this.#nowSeconds;
    const known = {
      login: Number(login),
      signInId: signIn === "" ? null : Number(signIn.slice(1)),
      expiresAtMs: nowMs + leftSeconds * 1_000,
    };
    this.#known.set(token, known);
    dropOldest(this.#known, KNOWN_TOKENS_MAX);
    return known;
  }

  get #nowSeconds(): number {
    return Math.floor(this.#backend.clock.wallMs() / 1_000);
  }

  #sign(text: string): string {
    let signature = "";
    const digest = new DataView(
      hmac(this.#backend.machine.auth.tokenSecret, encodeUtf8(text)).buffer,
    );
    // One letter per 16 bits, which keeps the modulo bias negligible.
    for (let i = 0; i < SIGNATURE_LETTERS; i++) {
      signature += LETTERS[digest.getUint16(2 * i) % LETTERS.length];
    }
    return signature;
  }
}
