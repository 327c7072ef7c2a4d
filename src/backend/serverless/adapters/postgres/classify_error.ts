/**
 * Separates outages from failures that an operator must fix. Ref: PostgreSQL manual, appendix A.
 */
import { CertificateError } from "../../../../net/x509/verify_chain.ts";
import { DatabaseRejectedError, DatabaseUnavailableError } from "../../errors.ts";

/** The product name in messages. */
export const KIND = "PostgreSQL";

/** The SQLSTATE codes that the adapter acts on. */
export const SqlState = {
  ReadOnly: "25006",
  UnknownStatement: "26000",
  InvalidAuthorization: "28000",
  InvalidPassword: "28P01",
  SerializationFailure: "40001",
  UndefinedTable: "42P01",
  InvalidSchema: "3F000",
  LockTimeout: "55P03",
  Terminated: "57P01",
} as const;

const WRONG_PASSWORD = "PostgreSQL password authentication failed";
const NO_DATABASE = "the PostgreSQL database does not exist";
const PROBLEMS: Readonly<Record<string, string>> = {
  [SqlState.ReadOnly]: "the PostgreSQL database is read-only",
  [SqlState.InvalidAuthorization]: "PostgreSQL does not let this role connect",
  [SqlState.InvalidPassword]: WRONG_PASSWORD,
  [SqlState.InvalidSchema]: "the PostgreSQL role lacks a schema that it has the privilege to use",
  [SqlState.UndefinedTable]: "a kvorum_* table is missing from the PostgreSQL database",
  "3D000": NO_DATABASE,
  "42501": "the PostgreSQL role lacks a privilege or a row security policy",
  "53100": "the PostgreSQL database is full",
};
/** The driver's errors have no code, and PgBouncer sends the same one for everything. */
const PROBLEMS_BY_MESSAGE: readonly (readonly [RegExp, string])[] = [
  [/authentication failed|no such user/, WRONG_PASSWORD],
  [/client password must be a/, "PostgreSQL requires a password, and the URL has none"],
  [/no such database/, NO_DATABASE],
  [/unsupported startup parameter/, "the PostgreSQL pooler rejects a parameter of the URL"],
  [
    /alert protocol version|ProtocolVersion/i,
    "the PostgreSQL server supports no permitted TLS version",
  ],
  [/pool after calling end/, "the application has ended its PostgreSQL pool"],
  [/not supported in pipeline mode/, "the PostgreSQL pool must not have the option pipeline"],
  [/^SSL required/, "the PostgreSQL pooler requires TLS"],
  [/does not support SSL/, "sslmode requires TLS, which the PostgreSQL server does not offer"],
];
const CERTIFICATE_CODES = /CERT|SIGNATURE|ISSUER|INVALID_CA/;

/** The SQLSTATE of an error that the server sent, or else undefined. */
export function sqlStateOf(error: unknown): string | undefined {
  const { severity, code } = (error ?? {}) as { severity?: string; code?: string };
  return severity === undefined ? undefined : code;
}

/**
 * The error for a server in recovery, which may lag. It is an outage: a failover passes through it.
 */
export function standbyError(): DatabaseUnavailableError {
  const problem = "the server is a standby";
  return new DatabaseUnavailableError(
    KIND,
    new Error(`${problem}; connect to the primary`),
    problem,
  );
}

/**
 * Whether an error may be a server's refusal to tell its timeline: the role may not call the
 * function, or the server lacks, does not support or has disabled it, as Amazon Aurora has.
 */
export function mayRefuseTimeline(error: unknown): boolean {
  const cause = error instanceof DatabaseRejectedError ? error.cause : error;
  return ["42501", "42883", "0A000", "55000"].includes(sqlStateOf(cause) ?? "");
}

/** A statement has given up its wait for a lock. */
export class LockTimeoutError extends DatabaseUnavailableError {}

/** Whether an error says that the server's certificate was rejected. */
export function isCertificateFailure(error: unknown): boolean {
  return error instanceof CertificateError || CERTIFICATE_CODES.test(`${Object(error).code}`);
}

/** Wraps a driver error in the store's error for its cause, if that is known. */
export function classifyError(cause: unknown): unknown {
  if (!(cause instanceof Error) || cause instanceof DatabaseRejectedError) return cause;
  const state = sqlStateOf(cause);
  if (state === SqlState.LockTimeout) {
    const detail = "a lock is held, for example by a commit that waits for a synchronous standby";
    return new LockTimeoutError(KIND, new Error(detail, { cause }), detail);
  }
  const problem = isCertificateFailure(cause)
    ? "the PostgreSQL server's certificate is not trusted"
    : PROBLEMS[state ?? ""] ?? PROBLEMS_BY_MESSAGE.find(([text]) => text.test(cause.message))?.[1];
  return problem === undefined ? cause : new DatabaseRejectedError(problem, { cause });
}
