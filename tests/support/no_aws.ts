/**
 * Keeps every program that a test starts away from AWS and from the developer's keys. Without keys,
 * the command's credential providers would query the address of an instance's metadata.
 * `deno task test` preloads this file. A test that clears the environment must pass on
 * {@linkcode NO_AWS}.
 */

const CLOSED_PORT = "http://127.0.0.1:1";

/** The variables that leave AWS's providers nothing to find. */
export const NO_AWS: Readonly<Record<string, string>> = {
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_EC2_METADATA_SERVICE_ENDPOINT: CLOSED_PORT,
  AWS_ENDPOINT_URL: CLOSED_PORT,
  AWS_CONFIG_FILE: "/dev/null",
  AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
};

for (const name of Object.keys(Deno.env.toObject())) {
  if (name.startsWith("AWS_")) Deno.env.delete(name);
}
for (const [name, value] of Object.entries(NO_AWS)) Deno.env.set(name, value);
