/** The address, region and keys of a bucket, from its URL, the options and AWS's variables. */

/** Keys that sign requests. The result of an AWS SDK's credential provider fits. */
export interface BucketCredentials {
  /** The access key's ID. */
  readonly accessKeyId: string;
  /** Its secret. */
  readonly secretAccessKey: string;
  /** The token of temporary keys. */
  readonly sessionToken?: string | undefined;
  /** When the keys expire. A function that returns this is called again five minutes before. */
  readonly expiration?: Date | undefined;
}

/** How to reach a server with S3's API. */
export interface S3Options {
  /**
   * The bucket's region.
   *
   * @default {`AWS_REGION`, `AWS_DEFAULT_REGION` or "us-east-1"}
   */
  readonly region?: string | undefined;
  /**
   * The URL of a server other than Amazon's, without the bucket's name.
   *
   * @default {`AWS_ENDPOINT_URL_S3` or `AWS_ENDPOINT_URL`}
   */
  readonly endpoint?: string | undefined;
  /**
   * The keys, or a function that returns the current ones. It is called for every request, unless
   * its last result has an `expiration` over five minutes away. If the server refuses the keys, the
   * function is called again and the request is repeated. If it throws, the store retries as in an
   * outage.
   *
   * @default {`AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN`}
   */
  readonly credentials?:
    | BucketCredentials
    | (() => BucketCredentials | Promise<BucketCredentials>)
    | undefined;
}

/** Everything that a request needs. */
export interface S3Settings {
  /** The bucket's URL, without a final slash. */
  readonly url: string;
  /** The path in the `s3://` URL. It is empty or ends in a slash. */
  readonly prefix: string;
  readonly region: string;
  /** @param isOutdated Whether the server has refused the last result. */
  readonly credentials: (isOutdated: boolean) => BucketCredentials | Promise<BucketCredentials>;
  /** The headers that the URL adds to every write. */
  readonly writeHeaders: Readonly<Record<string, string>>;
  readonly fetch: (url: URL, init: RequestInit) => Promise<Response>;
  /** The certificate authorities that `fetch` trusts besides the runtime's own. */
  readonly caCerts?: string[];
  /** How the user can fix a failure, where the library and the command differ. */
  readonly advice: { readonly expiredKeys: string; readonly untrustedServer: string };
}

/** The prefix has only characters that URLs, signatures and XML all leave alone. */
const BUCKET_URL = /^s3:\/\/([\w.-]+)((?:\/(?!\.\.?(?:[/?]|$))[\w.=-]+)*)\/?(?:\?(.+))?$/;
/** The parameters of a bucket's URL, and their values. */
const PARAMETERS: ReadonlyMap<string, RegExp> = new Map([
  ["addressing_style", /^(path|virtual)$/],
  ["sse", /^(AES256|aws:kms|aws:kms:dsse)$/],
  ["sse_kms_key_id", /^[\w:/-]+$/],
]);
/** The domains of AWS's partitions other than amazonaws.com, by the start of a region's name. */
const DOMAINS: readonly (readonly [start: string, domain: string])[] = [
  ["cn-", "amazonaws.com.cn"],
  ["eusc-", "amazonaws.eu"],
];
const ADVICE = {
  expiredKeys: "pass a function that renews the keys as the option credentials",
  untrustedServer: "name its CA's file in NODE_EXTRA_CA_CERTS, or on Deno in DENO_CERT",
};

/** @throws {TypeError} if the URL or an option is invalid, or there are no keys */
export function s3SettingsOf(location: string, options: S3Options): S3Settings {
  const [, bucket, path, query] = BUCKET_URL.exec(location) ?? [];
  const parameters = new URLSearchParams(query);
  const isValid = [...parameters].every(([name, value]) => PARAMETERS.get(name)?.test(value));
  if (bucket === undefined || !isValid) {
    // The message leaves out the URL, which may hold a secret by mistake.
    throw new TypeError(
      "Invalid bucket URL: use s3://BUCKET or s3://BUCKET/PREFIX, with letters, digits and " +
        '"_", ".", "=" or "-". Its parameters are addressing_style (path or virtual), ' +
        "sse (AES256, aws:kms or aws:kms:dsse) and sse_kms_key_id",
    );
  }
  const region = options.region ?? variable("AWS_REGION", "AWS_DEFAULT_REGION") ?? "us-east-1";
  if (!/^[\w-]+$/.test(region)) throw new TypeError("Invalid region: use a name such as eu-west-1");
  const endpoint = options.endpoint ?? variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL");
  const domain = DOMAINS.find(([start]) => region.startsWith(start))?.[1] ?? "amazonaws.com";
  const [, scheme, server] = /^(https?:\/\/)([^@?#\s]+?)\/*$/
    .exec(endpoint ?? `https://s3.${region}.${domain}`) ?? [];
  const style = parameters.get("addressing_style");
  // Amazon's certificate does not cover a name with dots, and few other servers have such host
  // names.
  const isVirtual = style === null ? !endpoint && !bucket.includes(".") : style === "virtual";
  const url = isVirtual ? `${scheme}${bucket}.${server}` : `${scheme}${server}/${bucket}`;
  if (server === undefined || !URL.canParse(url)) {
    throw new TypeError("Invalid endpoint: use an http(s):// URL without a user or a query");
  }
  const { credentials = credentialsOfEnvironment() } = options;
  const problem = typeof credentials === "function" ? null : problemOf(credentials);
  if (problem !== null) throw new TypeError(`Cannot use the bucket: ${problem}`);
  return {
    url,
    prefix: path === "" ? "" : `${path.slice(1)}/`,
    region,
    credentials: () => typeof credentials === "function" ? credentials() : credentials,
    writeHeaders: encryptionHeaders(parameters),
    fetch: (url, init) => fetch(url, init),
    advice: ADVICE,
  };
}

/**
 * A folder in a bucket, with the characters that its URL allows, and a final slash.
 * @throws {TypeError} if it is invalid
 */
export function prefixOf(folder: unknown): string {
  const [, , path, query] = BUCKET_URL.exec(`s3://bucket/${folder}`) ?? [];
  if (typeof folder === "string" && path && query === undefined) return `${path.slice(1)}/`;
  throw new TypeError('Invalid option prefix: use letters, digits, "_", ".", "=", "-" and slashes');
}

/** A key's ID implies `aws:kms`. */
function encryptionHeaders(parameters: URLSearchParams): Record<string, string> {
  const keyId = parameters.get("sse_kms_key_id");
  const method = parameters.get("sse") ?? (keyId && "aws:kms");
  return {
    ...(method && { "x-amz-server-side-encryption": method }),
    ...(keyId && { "x-amz-server-side-encryption-aws-kms-key-id": keyId }),
  };
}

/** Why keys are unusable, or null. Safety: `Headers` would quote an invalid token in its error. */
export function problemOf(credentials: Partial<BucketCredentials> | null): string | null {
  const { accessKeyId, secretAccessKey, sessionToken } = credentials ?? {};
  if (!accessKeyId || !secretAccessKey) {
    return "there are no keys; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the option credentials";
  }
  const isText = /^[ -~]+$/.test(`${accessKeyId}${secretAccessKey}${sessionToken ?? ""}`);
  return isText ? null : "a key or the session token has a line break or a character outside ASCII";
}

function credentialsOfEnvironment(): BucketCredentials {
  return {
    accessKeyId: variable("AWS_ACCESS_KEY_ID") ?? "",
    secretAccessKey: variable("AWS_SECRET_ACCESS_KEY") ?? "",
    sessionToken: variable("AWS_SESSION_TOKEN"),
  };
}

/** The first of the variables that is set, on a runtime that has any. */
export function variable(...names: string[]): string | undefined {
  const environment = Reflect.get(globalThis, "process")?.env;
  return names.map((name) => environment?.[name]?.trim()).find((value) => value);
}
