/**
 * Finds keys as AWS's tools do: in profiles, SSO, web identity, and the roles of containers and
 * instances. Only this file imports AWS's packages. The npm library replaces it, and so has none of
 * them.
 */
import { defaultProvider } from "@aws-sdk/credential-provider-node";
import { getProfileName, parseKnownFiles } from "@smithy/core/config";
import { type BucketCredentials, variable } from "../../../extras/bucket/s3_settings.ts";

/** How a provider of the chain logs the failure that passes the search on. */
const PASSED_ON = "@smithy/property-provider -> ";
/** Failures that only say that a provider is not set up. */
const NOT_SET_UP = /skipping|Unable to find environment|not specified|did not contain/i;

/**
 * The SDK retries a request to STS or SSO that is silent for this long. It has no limit of its own.
 */
const SILENCE_MS_MAX = 10_000;

type Sections = Awaited<ReturnType<typeof parseKnownFiles>>;
type Provider = (isOutdated: boolean) => Promise<BucketCredentials>;

/**
 * The settings of the variables, or else of the current profile, and the keys of the provider
 * chain.
 */
export interface AwsProfile {
  readonly region: string;
  readonly endpoint: string | undefined;
  /** The path in the profile's `ca_bundle`. */
  readonly caBundle: string | undefined;
  /**
   * The settings that AWS's command reads, but its SDK ignores because of their capital letters.
   */
  readonly ignoredNames: readonly string[];
  /** @param ca The authorities that AWS's services may have, if not the runtime's. */
  providerFor(ca: readonly string[] | null): Provider;
}

/** Reads AWS's files. It makes no request. */
export async function loadAwsProfile(): Promise<AwsProfile> {
  const sections = await parseKnownFiles({});
  const profile = sections[getProfileName({})] ?? {};
  const region = variable("AWS_REGION", "AWS_DEFAULT_REGION") ?? profile.region ?? "us-east-1";
  const endpoint = variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL") ??
    sections[`services.${profile.services}`]?.["s3.endpoint_url"] ?? profile.endpoint_url;
  return {
    region,
    endpoint,
    caBundle: profile.ca_bundle,
    ignoredNames: namesInUse(sections, getProfileName({})).filter((name) => /[A-Z]/.test(name)),
    providerFor: (ca) => providerOf(region, ca),
  };
}

/** The names of the settings of a profile, and of the sections that it refers to. */
function namesInUse(sections: Sections, profileName: string): string[] {
  const titles = new Set([profileName]);
  for (const title of titles) {
    const { source_profile: source, sso_session: session, services } = sections[title] ?? {};
    if (source !== undefined) titles.add(source);
    if (session !== undefined) titles.add(`sso-session.${session}`);
    if (services !== undefined) titles.add(`services.${services}`);
  }
  // Safety: the SDK parses any line with an equals sign as a setting, so a name may be part of a
  // secret token.
  return [...titles].flatMap((title) => Object.keys(sections[title] ?? {}))
    .filter((name) => /^(region|[\w.]+_[a-z]+)$/i.test(name));
}

function providerOf(region: string, ca: readonly string[] | null): Provider {
  const requestHandler = {
    requestTimeout: SILENCE_MS_MAX,
    throwOnRequestTimeout: true,
    // `requestTimeout` covers only the wait for the headers, so the body needs its own limit.
    socketTimeout: SILENCE_MS_MAX,
    ...(ca && { httpsAgent: { ca: [...ca] } }),
  };
  // The chain's own error names no provider, and so no cause.
  const reasons = new Set<string>();
  const debug = (line: unknown) => {
    if (typeof line !== "string" || !line.startsWith(PASSED_ON) || NOT_SET_UP.test(line)) return;
    reasons.add(line.slice(PASSED_ON.length));
  };
  const provider = defaultProvider({
    // Another program may rotate the keys in a profile.
    ignoreCache: true,
    parentClientConfig: { region },
    logger: { debug, info() {}, warn() {}, error() {} },
    clientConfig: { requestHandler },
  });
  return (isOutdated) => {
    reasons.clear();
    return provider({ forceRefresh: isOutdated }).catch((cause) => {
      const text = [...reasons.add(cause.message)].join("; ").replace(/\s+/g, " ");
      throw new Error(`AWS's credential providers returned no keys: ${text}`);
    });
  };
}
