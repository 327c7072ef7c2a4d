/**
 * Past this the least recently used login is dropped, and its token is verified again when it is
 * next used.
 */
const LOGINS_MAX = 16_384;

/** The logins of scoped tokens count down from 0, and those of sign-ins from here. */
export const SIGN_IN_LOGINS_START = -(2 ** 52);

/**
 * Logins for the tokens that this server has verified, where a user's own login says too little.
 *
 * Safety: this is not replicated state. Its logins are negative, and the log cannot encode those,
 * so applying an entry never depends on it.
 */
export class LocalLogins<T> {
  readonly #byToken = new Map<string, number>();
  readonly #byLogin = new Map<number, T>();
  #lastLogin: number;

  /** @param start The logins are the numbers below it. */
  constructor(start: number) {
    this.#lastLogin = start;
  }

  /** The login of a cached token, or undefined. Marks the token as recently used. */
  find(token: string): number | undefined {
    const login = this.#byToken.get(token);
    if (login === undefined) return undefined;
    this.#byToken.delete(token);
    this.#byToken.set(token, login);
    return login;
  }

  /** Caches a verified token and returns its login. `onDrop` receives any login that is evicted. */
  add(token: string, content: T, onDrop: (login: number) => void): number {
    if (this.#byToken.size >= LOGINS_MAX) {
      const [[oldest, login]] = this.#byToken;
      this.#byToken.delete(oldest);
      this.#byLogin.delete(login);
      onDrop(login);
    }
    this.#byToken.set(token, --this.#lastLogin);
    this.#byLogin.set(this.#lastLogin, content);
    return this.#lastLogin;
  }

  /** The contents of a login's token. */
  get(login: number): T | undefined {
    return this.#byLogin.get(login);
  }

  /** Forgets all tokens. */
  clear(): void {
    this.#byToken.clear();
    this.#byLogin.clear();
  }
}
