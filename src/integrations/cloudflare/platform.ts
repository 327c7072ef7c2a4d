/** The parts of the Workers runtime that Kvorum uses, so that it needs no type package. */

/** The server's end of a WebSocket that stays open while the object hibernates. */
export interface ObjectSocket {
  readonly readyState: number;
  send(message: Uint8Array): void;
  close(code?: number, reason?: string): void;
  /** Keeps a small value with the socket, through hibernation. */
  serializeAttachment(value: unknown): void;
  deserializeAttachment(): unknown;
}

/** The alarm methods of `DurableObjectStorage`. */
export interface AlarmStorage {
  getAlarm(): Promise<number | null>;
  setAlarm(atMs: number): Promise<void>;
  deleteAlarm(): Promise<void>;
}

/** The argument of the function that `storage.transaction` runs. */
export interface ObjectTransaction extends AlarmStorage {
  rollback(): void;
}

/** The part of `DurableObjectStorage` that a store uses. */
export interface ObjectStorage extends AlarmStorage {
  readonly sql: {
    exec(query: string, ...values: unknown[]): { toArray(): Record<string, unknown>[] };
  };
  transactionSync<T>(work: () => T): T;
  transaction<T>(
    work: (transaction: ObjectTransaction) => T | Promise<T>,
    options?: object,
  ): Promise<T>;
  deleteAll(options?: object): Promise<void>;
  sync(): Promise<void>;
}

/** The part of `DurableObjectState` that a store uses. */
export interface ObjectState {
  readonly storage: ObjectStorage;
  blockConcurrencyWhile<T>(work: () => T | Promise<T>): Promise<T>;
  abort(reason?: string, options?: { readonly retryAlarm?: boolean }): void;
  acceptWebSocket(socket: ObjectSocket, tags: string[]): void;
  getWebSockets(tag: string): ObjectSocket[];
  setWebSocketAutoResponse(pair: unknown): void;
}

/** The globals that only the Workers runtime has. */
interface WorkersGlobals {
  readonly WebSocketPair: new () => { readonly 0: WebSocket; readonly 1: ObjectSocket };
  readonly WebSocketRequestResponsePair: new (request: string, response: string) => unknown;
}

/** The global object, with the types of the Workers runtime. */
export const WORKERS = globalThis as unknown as WorkersGlobals;

/** The errors at a daily limit of the free plan, and at an account's spending limit. */
export const ACCOUNT_LIMIT = /Exceeded (allowed .* free tier|the account's spending cap)/;
