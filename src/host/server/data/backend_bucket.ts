/** The bucket of `--backend`, with the settings that AWS's tools read and the library does not. */
import { readFile } from "node:fs/promises";
import process from "node:process";
import tls from "node:tls";
import { folderOf } from "../../../backend/serverless/adapters/bucket/bucket.ts";
import { BucketDatabase } from "../../../backend/serverless/adapters/bucket/bucket_database.ts";
import { S3Bucket } from "../../../backend/serverless/adapters/bucket/s3_bucket.ts";
import {
  type S3Settings,
  s3SettingsOf,
  variable,
} from "../../../backend/serverless/adapters/bucket/s3_settings.ts";
import { reasonOf } from "../../../base/command_error.ts";
import { PLATFORM_CLOCK as clock } from "../../../platform/clock.ts";
import { PLATFORM_PRNG as prng } from "../../../platform/prng.ts";
import { fetchTrusting } from "../../runtime/trusting_fetch.ts";

const ADVICE = {
  expiredKeys:
    "log in again, or use a profile or role in place of exported keys, which cannot be renewed",
  untrustedServer:
    "name its CA's file in AWS_CA_BUNDLE, or before Node.js 22.19 in NODE_EXTRA_CA_CERTS",
};

/** @throws {Error} if the URL is invalid, or there are no keys */
export async function openBucket(location: string, name: string): Promise<BucketDatabase> {
  const folder = folderOf(name);
  const ca = await readAuthorities();
  const hasKeys = variable("AWS_ACCESS_KEY_ID") && variable("AWS_SECRET_ACCESS_KEY");
  const settings = hasKeys ? s3SettingsOf(location, {}) : await profileSettings(location, ca);
  const fetch = ca === null ? settings.fetch : fetchTrusting(ca);
  const bucket = new S3Bucket({ ...settings, fetch, advice: ADVICE }, folder);
  return new BucketDatabase({ bucket, clock, prng });
}

async function profileSettings(location: string, ca: string[] | null): Promise<S3Settings> {
  const { loadAwsProfile } = await import("./aws_profile.ts");
  const { region, endpoint, credentials } = await loadAwsProfile(ca);
  const settings = s3SettingsOf(location, {
    region,
    endpoint,
    credentials: () => credentials(false),
  });
  // The store would take a lack of keys for an outage, and wait.
  await credentials(false).catch(({ message }) => {
    throw new Error(`${message}. Set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`);
  });
  return { ...settings, credentials };
}

/** The runtime's authorities and those of `AWS_CA_BUNDLE`, or null without that variable. */
async function readAuthorities(): Promise<string[] | null> {
  const path = variable("AWS_CA_BUNDLE");
  if (path === undefined) return null;
  try {
    const bundle = await readFile(path, "utf8");
    return [...tls.getCACertificates?.("default") ?? tls.rootCertificates, bundle];
  } catch (error) {
    process.stderr.write(`kvorum: Ignoring AWS_CA_BUNDLE ${path}: ${reasonOf(error)}\n`);
    return null;
  }
}
