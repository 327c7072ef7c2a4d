/** The buckets of the command, with the settings that AWS's tools read and the library does not. */
import { readFile } from "node:fs/promises";
import process from "node:process";
import tls from "node:tls";
import { folderOf } from "../../../extras/bucket/bucket.ts";
import { BucketDatabase } from "../../../extras/bucket/bucket_database.ts";
import { S3Bucket } from "../../../extras/bucket/s3_bucket.ts";
import { type S3Settings, s3SettingsOf, variable } from "../../../extras/bucket/s3_settings.ts";
import { DatabaseRejectedError } from "../../../backend/serverless/errors.ts";
import { reasonOf } from "../../../base/command_error.ts";
import { PLATFORM_CLOCK as clock } from "../../../platform/clock.ts";
import { PLATFORM_PRNG as prng } from "../../../platform/prng.ts";
import { fetchTrusting } from "../../runtime/trusting_fetch.ts";
import { warn } from "../../../platform/warnings.ts";

const ADVICE = {
  expiredKeys:
    "log in again, or use a profile or role in place of exported keys, which cannot be renewed",
  untrustedServer: "name its CA's file in AWS_CA_BUNDLE",
};

/**
 * Makes no request. The store's first call fetches the keys, so that its timeout and signal apply.
 *
 * @throws {Error} if the URL is invalid
 */
export async function openBucket(location: string, name: string): Promise<BucketDatabase> {
  const folder = folderOf(name);
  const bucket = new S3Bucket(await bucketSettings(location), folder);
  return new BucketDatabase({ bucket, clock, prng });
}

/**
 * Finds a bucket's address and the source of its keys. Makes no request.
 *
 * @throws {Error} if the URL is invalid
 */
export async function bucketSettings(location: string): Promise<S3Settings> {
  const hasKeys = variable("AWS_ACCESS_KEY_ID") && variable("AWS_SECRET_ACCESS_KEY");
  const settings = hasKeys
    ? trusting(s3SettingsOf(location, {}), await readAuthorities())
    : await profileSettings(location);
  return { ...settings, advice: ADVICE };
}

async function profileSettings(location: string): Promise<S3Settings> {
  const { loadAwsProfile } = await import("./aws_profile.ts");
  const { region, endpoint, caBundle, ignoredNames, providerFor } = await loadAwsProfile();
  if (ignoredNames.length > 0) {
    warnOfSetting(
      `Ignoring ${ignoredNames.join(", ")} in the AWS profile: write the names in lower case`,
    );
  }
  const ca = await readAuthorities(caBundle);
  const credentials = requireFirstKeys(providerFor(ca));
  const settings = s3SettingsOf(location, {
    region,
    endpoint,
    credentials: () => credentials(false),
  });
  return trusting({ ...settings, credentials }, ca);
}

/**
 * Treats a credential provider's failures as permanent until its first success. Otherwise the store
 * would treat missing credentials as an outage, and keep retrying.
 */
function requireFirstKeys(provider: S3Settings["credentials"]): S3Settings["credentials"] {
  let hasHadKeys = false;
  return async (isOutdated) => {
    try {
      const keys = await provider(isOutdated);
      hasHadKeys = true;
      return keys;
    } catch (error) {
      if (hasHadKeys) throw error;
      throw new DatabaseRejectedError(
        `${reasonOf(error)}. Set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`,
      );
    }
  };
}

function trusting(settings: S3Settings, ca: string[] | null): S3Settings {
  return ca === null ? settings : { ...settings, fetch: fetchTrusting(ca), caCerts: ca };
}

/**
 * The runtime's authorities and those of `AWS_CA_BUNDLE` or the profile, or null without either.
 */
async function readAuthorities(profilePath?: string): Promise<string[] | null> {
  const path = variable("AWS_CA_BUNDLE") ?? profilePath;
  if (path === undefined) return null;
  try {
    // Deno skips a certificate after a byte order mark. Joined files can have several.
    const bundle = (await readFile(path, "utf8")).replaceAll("\ufeff", "");
    return [...tls.getCACertificates("default"), bundle];
  } catch (error) {
    const setting = path === profilePath ? "ca_bundle" : "AWS_CA_BUNDLE";
    warnOfSetting(`Ignoring ${setting} ${path}: ${reasonOf(error)}`);
    return null;
  }
}

function warnOfSetting(problem: string): void {
  warn(problem, () => process.stderr.write(`kvorum: ${problem}\n`));
}
