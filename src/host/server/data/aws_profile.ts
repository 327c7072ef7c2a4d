/**
 * Finds keys as AWS's tools do: in profiles, SSO, web identity, and the roles of containers and
 * instances. Only this file imports AWS's packages. The npm library replaces it, and so has none of them.
 */
import { defaultProvider } from "@aws-sdk/credential-provider-node";
import { getProfileName, parseKnownFiles } from "@smithy/core/config";
import {
  type BucketCredentials,
  variable,
} from "../../../backend/serverless/adapters/bucket/s3_settings.ts";

/** How a provider of the chain logs the failure that passes the search on. */
const PASSED_ON = "@smithy/property-provider -> ";
/** Failures that only say that a provider is not set up. */
const NOT_SET_UP = /skipping|Unable to find environment|not specified|did not contain/i;

/** The settings of the variables, or else of the current profile, and the keys of the provider chain. */
export interface AwsProfile {
  readonly region: string;
  readonly endpoint: string | undefined;
  readonly credentials: (isOutdated: boolean) => Promise<BucketCredentials>;
}

/** @param ca The authorities that AWS's services may have, if not the runtime's. */
export async function loadAwsProfile(ca: readonly string[] | null): Promise<AwsProfile> {
  const sections = await parseKnownFiles({});
  const profile = sections[getProfileName({})] ?? {};
  const region = variable("AWS_REGION", "AWS_DEFAULT_REGION") ?? profile.region ?? "us-east-1";
  const endpoint = variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL") ??
    sections[`services.${profile.services}`]?.["s3.endpoint_url"] ?? profile.endpoint_url;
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
    ...(ca && { clientConfig: { requestHandler: { httpsAgent: { ca: [...ca] } } } }),
  });
  const credentials = (isOutdated: boolean) => {
    reasons.clear();
    return provider({ forceRefresh: isOutdated }).catch((cause) => {
      const text = [...reasons.add(cause.message)].join("; ").replace(/\s+/g, " ");
      throw new Error(`AWS's credential providers returned no keys: ${text}`);
    });
  };
  return { region, endpoint, credentials };
}
